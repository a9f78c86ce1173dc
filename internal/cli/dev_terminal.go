package cli

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
	"golang.org/x/term"

	"github.com/leasehold/leasehold/internal/app/supervisor"
	"github.com/leasehold/leasehold/internal/loops"
)

// devTerminal lends dev's terminal to the app's breakpoints. _app/debugger.py is the other side.
//
// A breakpoint holds a file lock while it prompts, so that only one reads the terminal. dev holds that lock
// while it is a background job, because the input then belongs to the shell.
type devTerminal struct {
	// tty is nil if dev's input is not a terminal.
	tty  *os.File
	lock *os.File
	// lastPrompt is when a breakpoint was last seen to hold the lock.
	lastPrompt atomic.Pointer[time.Time]
	close      func()
}

func openDevTerminal(in io.Reader, dir string) (*devTerminal, error) {
	tty, ok := in.(*os.File)
	if !ok || !term.IsTerminal(int(tty.Fd())) {
		return &devTerminal{close: func() {}}, nil
	}
	lock, err := os.OpenFile(filepath.Join(dir, "terminal.lock"), os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("share the terminal: %w", err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var guard sync.WaitGroup
	t := &devTerminal{tty: tty, lock: lock, close: func() {
		cancel()
		guard.Wait()
		_ = lock.Close()
	}}
	guard.Go(func() { t.guard(ctx) })
	return t, nil
}

// share passes the terminal to cmd as file descriptor 3. If it were passed as standard input, any
// program that a tool runs would inherit it and could read the user's typing.
func (t *devTerminal) share(cmd *exec.Cmd) {
	const variable = "_LEASEHOLD_TERMINAL_LOCK="
	if t.tty == nil {
		cmd.Env = append(cmd.Env, variable)
		return
	}
	cmd.Env = append(cmd.Env, variable+t.lock.Name())
	cmd.ExtraFiles = []*os.File{t.tty}
	// Start the app in its own session. As a background process group of dev's session, it would be
	// stopped by SIGTTIN when a breakpoint reads the terminal.
	cmd.SysProcAttr = supervisor.ChildAttributes()
	cmd.SysProcAttr.Setpgid = false
	cmd.SysProcAttr.Setsid = true
}

// inDebugger reports whether a breakpoint prompts. That includes the moment between two steps of the debugger.
func (t *devTerminal) inDebugger() bool {
	last := t.lastPrompt.Load()
	return last != nil && time.Since(*last) < time.Second
}

func (t *devTerminal) guard(ctx context.Context) {
	var modes *term.State
	for live := true; live; live = loops.Sleep(ctx, 100*time.Millisecond) {
		if unix.Flock(int(t.lock.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
			t.lastPrompt.Store(new(time.Now()))
		} else if !t.inBackground() {
			if modes == nil {
				modes, _ = term.GetState(int(t.tty.Fd()))
			}
			_ = unix.Flock(int(t.lock.Fd()), unix.LOCK_UN)
		}
	}
	// A process that ends at a prompt leaves the terminal without echo.
	if modes != nil && t.lastPrompt.Load() != nil && !t.inBackground() {
		_ = term.Restore(int(t.tty.Fd()), modes)
	}
}

func (t *devTerminal) inBackground() bool {
	foreground, err := unix.IoctlGetInt(int(t.tty.Fd()), unix.TIOCGPGRP)
	return err == nil && foreground != unix.Getpgrp()
}
