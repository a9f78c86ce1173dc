package supervisor

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
	"github.com/leasehold/leasehold/pkg/backoff"
)

// The delay before a restart doubles after each exit. It is reset once the child has run for longer than longestRestartDelay.
const (
	firstRestartDelay   = time.Second
	longestRestartDelay = 30 * time.Second
)

// Child describes a supervised process.
type Child struct {
	Name string
	// Command is called for each start. It must pass ctx to exec.CommandContext.
	// ChildAttributes applies unless the command has its own.
	Command func(ctx context.Context) *exec.Cmd
	// Log, if set, is the file to which the child's output is appended.
	Log   string
	Ready Probe
	// Callers names the children that need this one until they have exited.
	Callers []string
	// Restart, if set, decides whether to start the child again after it has exited by itself.
	// A child that has never been ready is not restarted.
	Restart func(exit error) bool
}

// process keeps one Child running.
type process struct {
	Child

	// The stop pipe outlasts the child's restarts.
	stopReader, stopWriter *os.File

	stop, kill context.CancelFunc
	current    atomic.Pointer[os.Process]
	wasReady   atomic.Bool
	// done is closed after the last exit.
	done chan struct{}
}

func start(child Child, failed chan<- error) (*process, error) {
	reader, writer, err := os.Pipe()
	if err != nil {
		return nil, err
	}
	alive, kill := context.WithCancel(context.Background())
	wanted, stop := context.WithCancel(alive)
	context.AfterFunc(wanted, func() { _ = writer.Close() })
	p := &process{Child: child, stopReader: reader, stopWriter: writer, stop: stop, kill: kill, done: make(chan struct{})}
	cmd, err := p.spawn(alive)
	if err != nil {
		kill()
		return nil, errors.Join(err, reader.Close())
	}
	go func() {
		defer close(p.done)
		defer reader.Close()
		defer kill()
		if err := p.supervise(alive, wanted, cmd); err != nil {
			select {
			case failed <- err:
			default: // another child has failed first
			}
		}
	}()
	return p, nil
}

func (p *process) spawn(alive context.Context) (*exec.Cmd, error) {
	cmd := p.Command(alive)
	cmd.SysProcAttr = cmp.Or(cmd.SysProcAttr, ChildAttributes())
	cmd.WaitDelay = time.Second // a grandchild may keep an output pipe open
	passStopPipe(cmd, p.stopReader)
	if p.Log != "" {
		log, err := os.OpenFile(p.Log, os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
		if err != nil {
			return nil, err
		}
		defer log.Close() // the child has its own copy
		cmd.Stdout = log
		cmd.Stderr = log
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p.current.Store(cmd.Process)
	return cmd, nil
}

// supervise restarts the child as needed, and returns after its last exit. The child gets SIGTERM when
// the context wanted ends, and SIGKILL when alive ends.
func (p *process) supervise(alive, wanted context.Context, cmd *exec.Cmd) error {
	for exits := 1; ; exits++ {
		running := cmd.Process
		began := time.Now()
		forget := context.AfterFunc(wanted, func() { _ = running.Signal(syscall.SIGTERM) })
		exit := cmp.Or(cmd.Wait(), errors.New("exit status 0"))
		forget()
		if time.Since(began) > longestRestartDelay {
			exits = 1
		}
		switch {
		case wanted.Err() != nil:
			return nil
		case p.Restart == nil || !p.wasReady.Load() || !p.Restart(exit):
			return p.exitError(exit)
		case !loops.Sleep(wanted, backoff.Bound(firstRestartDelay, longestRestartDelay, exits)):
			return nil
		}
		var err error
		if cmd, err = p.spawn(alive); err != nil {
			return fmt.Errorf("restart %s: %w", p.Name, err)
		}
	}
}

func (p *process) exitError(exit error) error {
	err := fmt.Errorf("%s exited unexpectedly (%w)", p.Name, exit)
	if p.Log != "" {
		err = fmt.Errorf("%w: see %s", err, p.Log)
	}
	return err
}

func (p *process) stopAfter(callers []*process) {
	for _, caller := range callers {
		<-caller.done
	}
	p.stop()
	select {
	case <-p.done:
	case <-time.After(idleStopTimeout):
		p.kill()
	}
}

func (p *process) running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}
