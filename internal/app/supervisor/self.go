package supervisor

import (
	"context"
	"os"
	"os/signal"
	"syscall"
)

// SetUpProcess prepares this process for running a role, the console, `dev` or `serve`, until release is called.
// A broken log no longer ends it, and as process 1 it reaps orphans.
//
// The first value on stops asks for a drain. It follows SIGTERM, SIGINT, or SIGHUP unless nohup ignores that.
// A second value asks to exit at once. A supervised process never gets it, because its host and its supervisor
// may each send a signal.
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
	// A closing terminal sends SIGHUP twice, and a logout sends it together with SIGTERM. So it is not counted.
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
