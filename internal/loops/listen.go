package loops

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/leasehold/leasehold/pkg/backoff"
)

// Listen calls listen, and calls it again after each lost connection, until ctx ends. It returns no error, because
// notifications only reduce latency: polling finds the same work. If listen returns the error given as unsupported, as
// it does behind a connection pooler, Listen retries only about once a minute.
func Listen(ctx context.Context, log *slog.Logger, unsupported error, listen func() error) {
	for ctx.Err() == nil {
		pause := time.Second
		switch err := listen(); {
		case errors.Is(err, unsupported): // the store has logged it
			pause = time.Minute
		case err != nil && ctx.Err() == nil:
			log.DebugContext(ctx, "listening interrupted", "error", err)
		}
		Sleep(ctx, backoff.Spread(pause))
	}
}
