package prefilter

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/redis/go-redis/v9"
)

// RedirectClientLog sends the Redis client's messages to log instead of standard error. The
// client has one logger per process. Its level is debug, because a Filter reports an outage once.
func RedirectClientLog(log *slog.Logger) { redis.SetLogger(clientLog{log}) }

type clientLog struct{ log *slog.Logger }

func (c clientLog) Printf(ctx context.Context, format string, args ...any) {
	c.log.DebugContext(ctx, "message from the Redis client", "detail", fmt.Sprintf(format, args...))
}
