package prefilter

import (
	"cmp"
	"context"

	"github.com/gomodule/redigo/redis"
)

// connection makes the pool drop a connection whose last command got an error reply. The pool would otherwise keep a
// connection to a demoted Redis primary, which answers PING but refuses every write.
type connection struct {
	redis.ConnWithContext

	last error // of the last command
}

func (c *connection) DoContext(ctx context.Context, command string, args ...any) (reply any, err error) {
	reply, c.last = c.ConnWithContext.DoContext(ctx, command, args...)
	return reply, c.last
}

func (c *connection) Err() error { return cmp.Or(c.ConnWithContext.Err(), c.last) }
