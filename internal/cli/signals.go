package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/leasehold/leasehold/internal/app/supervisor"
)

// SignalContext handles this process's signals as the command in args needs. The context ends when it is to stop.
func SignalContext(args []string) (context.Context, context.CancelFunc) {
	cmd, _, _ := new(env).root().Find(args) // Main reports a wrong command
	switch cmd.CommandPath() {
	case "leasehold process": // a role sets up its process itself
		return context.WithCancel(context.Background())
	case "leasehold dev", "leasehold serve", "leasehold console":
		stops, release := supervisor.SetUpProcess()
		ctx, cancel := context.WithCancel(context.Background())
		go func() {
			select {
			case <-stops:
				cancel()
			case <-ctx.Done():
			}
		}()
		return ctx, func() {
			cancel()
			release()
		}
	}
	// Other commands keep the default handling of SIGHUP and SIGPIPE, so they end when their terminal or output pipe closes.
	return signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
}
