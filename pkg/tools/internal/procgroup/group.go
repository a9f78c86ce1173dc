// Package procgroup runs a command in its own process group and kills the group when the command exits.
//
// Remaining group members are killed before Wait returns. Processes that leave the group are not signalled. On a system
// without process groups, only the command itself is killed.
//
// On Linux, the command is reaped only after the last signal, so no signal can reach a reused group ID. Other systems
// have a short gap between reaping and the last signal. On Linux, the kernel also kills the command when the thread
// that started it exits, and therefore when this process does.
package procgroup

import (
	"os/exec"
	"sync"
)

// Group is a running command and its descendants. It is safe for concurrent use.
type Group struct {
	cmd *exec.Cmd

	mu   sync.Mutex
	over bool // guarded by mu; the ID may have been reused
}

// Start starts cmd in a new process group. The caller must hold runtime.LockOSThread until Wait
// returns, because the command is killed when its thread exits.
func Start(cmd *exec.Cmd) (*Group, error) {
	cmd.SysProcAttr = attributes()
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	return &Group{cmd: cmd}, nil
}

// ID returns the group's ID, which is the command's process ID.
func (g *Group) ID() int { return g.cmd.Process.Pid }

// Terminate sends SIGTERM to the group.
func (g *Group) Terminate() { g.signal(terminate) }

// Kill sends SIGKILL to the group.
func (g *Group) Kill() { g.signal(kill) }

// signal ignores errors, which mean that the group has already exited.
func (g *Group) signal(send func(*exec.Cmd)) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.over {
		send(g.cmd)
	}
}

// Wait waits for the command, kills the rest of its group, and returns the result of exec.Cmd.Wait.
// Call it only once.
func (g *Group) Wait() error {
	// Until the command is reaped, the group's ID cannot be reused, so the signal cannot hit an
	// unrelated process.
	reaped, err := awaitExit(g.cmd)
	g.mu.Lock()
	kill(g.cmd)
	g.over = true
	g.mu.Unlock()
	if reaped {
		return err
	}
	return g.cmd.Wait()
}
