package exectool

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"runtime"
	"sync"
	"time"

	"github.com/leasehold/leasehold/pkg/tools/internal/procgroup"
)

const (
	// tailSize is how much of the end of stderr is kept. Errors usually come last.
	tailSize = 4 << 10
	// drain is how long output is read after the process group has exited. Buffered output is
	// available at once. Only a process that left the group can keep the pipe open.
	drain = 500 * time.Millisecond
)

// execution is the result of running one command.
type execution struct {
	unstarted error // why no process was started, or nil
	ended     error // why the adapter terminated the command, or nil
	code      int   // -1 after a signal
	state     string
	stdout    head
	stderr    tail
	took      time.Duration
}

// execute runs a command and returns when its process group has exited.
//
// It locks its goroutine to the OS thread until then. Linux sends the child its parent-death signal (Pdeathsig) when
// the thread that started the child exits. Without the lock, the Go runtime could end that thread at any time.
func (a *adapter) execute(ctx context.Context, argv, environ []string, input []byte) (x execution) {
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()

	x.stdout.limit, x.stderr.limit = a.MaxAnswer, tailSize
	// CommandContext would signal only one process. watch signals the whole group.
	cmd := exec.Command(argv[0], argv[1:]...) //nolint:noctx // see above
	cmd.Dir, cmd.Env = a.Dir, environ
	var ours, theirs [3]*os.File
	closeAll := func(files [3]*os.File) {
		for _, f := range files {
			if f != nil {
				_ = f.Close()
			}
		}
	}
	defer func() { closeAll(ours) }()
	for i := range ours {
		r, w, err := os.Pipe()
		if err != nil {
			closeAll(theirs)
			x.unstarted = err
			return x
		}
		ours[i], theirs[i] = r, w
		if i == 0 {
			ours[i], theirs[i] = w, r
		}
	}
	cmd.Stdin, cmd.Stdout, cmd.Stderr = theirs[0], theirs[1], theirs[2]

	limited, cancel := context.WithTimeout(ctx, a.Timeout)
	defer cancel()
	began := time.Now()
	// Check the original context immediately before starting. Unlike a derived context, it accounts
	// for system suspend.
	if err := ctx.Err(); err != nil {
		closeAll(theirs)
		x.unstarted = context.Cause(ctx)
		return x
	}
	group, err := procgroup.Start(cmd)
	closeAll(theirs)
	if err != nil {
		x.unstarted = err
		return x
	}

	var pipes sync.WaitGroup
	pipes.Go(func() {
		// A command need not read its input.
		_, _ = ours[0].Write(input)
		_ = ours[0].Close()
	})
	pipes.Go(func() { _, _ = x.stdout.ReadFrom(ours[1]) })
	pipes.Go(func() { _, _ = x.stderr.ReadFrom(ours[2]) })

	x.ended = a.watch(limited, group)
	for _, f := range ours {
		_ = f.SetDeadline(time.Now().Add(drain))
	}
	pipes.Wait()
	x.took = time.Since(began)
	x.code, x.state = cmd.ProcessState.ExitCode(), cmd.ProcessState.String()
	return x
}

// watch waits for the command and terminates it when ctx ends. No process of the group is left when
// it returns.
func (a *adapter) watch(ctx context.Context, group *procgroup.Group) (ended error) {
	over := make(chan struct{})
	var watcher sync.WaitGroup
	watcher.Go(func() {
		select {
		case <-over:
			return
		case <-ctx.Done():
		}
		ended = errors.New("terminated after a timeout")
		group.Terminate()
		grace := time.NewTimer(a.Grace)
		defer grace.Stop()
		select {
		case <-over:
		case <-grace.C:
			group.Kill()
		}
	})
	_ = group.Wait() // the caller reads the exit status from ProcessState
	close(over)
	watcher.Wait()
	return ended
}
