package supervisor

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// SetUpProcess prepares this process for running a role, the console, `dev` or `serve`, until release is called. A write
// to a closed log pipe no longer kills the process. If its PID is 1, the process also reaps orphans.
//
// The first value on stops asks for a drain. It is sent after SIGTERM, SIGINT or, except under nohup, SIGHUP. A second
// value asks to exit at once. A supervised process never gets a second value, because its host and its supervisor may
// each signal the same shutdown.
func SetUpProcess() (stops <-chan os.Signal, release func()) {
	ctx, cancel := context.WithCancel(context.Background())
	if os.Getpid() == 1 {
		go reapOrphans(ctx)
	}
	// With a handler, a write to a closed pipe only fails. Ignoring the signal would also affect the tools' commands.
	brokenPipes := make(chan os.Signal, 1)
	signal.Notify(brokenPipes, syscall.SIGPIPE)

	received := make(chan os.Signal, 3)
	signal.Notify(received, syscall.SIGTERM, os.Interrupt)
	if !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(received, syscall.SIGHUP)
	}
	forwarded := make(chan os.Signal, 2)
	go forwardStops(ctx, received, forwarded, inheritStopPipe())
	return forwarded, func() {
		cancel()
		signal.Stop(received)
		signal.Stop(brokenPipes)
	}
}

func forwardStops(ctx context.Context, received <-chan os.Signal, stops chan<- os.Signal, stopPipe *os.File) {
	// SIGHUP can start a drain, but does not count toward the two requests that force an exit. A closing terminal sends
	// it twice, and a logout sends it together with SIGTERM.
	requests := 0
	for first := true; requests < 2; first = false {
		select {
		case <-ctx.Done():
			return
		case s := <-received:
			if stopPipe != nil {
				awaitSupervisor(stopPipe)
				stops <- s
				return
			}
			if s != syscall.SIGHUP {
				requests++
			}
			if first || requests == 2 {
				stops <- s
			}
		}
	}
}
