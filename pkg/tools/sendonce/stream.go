package sendonce

import (
	"context"
	"io"
	"sync"
	"time"
)

// Stream is like [Client.Do], but returns when the response headers have arrived, for
// example to read server-sent events. The body is nil if Exchange.Err is set.
// Otherwise the caller must limit what it reads, and close it. The connection is not
// reused afterwards.
func (c *Client) Stream(ctx context.Context, req Request) (Exchange, io.ReadCloser) {
	x := Exchange{Began: time.Now()}
	limited, cancel := req.limit(ctx)
	r := c.send(limited, req, "", func() error { return mayWrite(ctx, limited) }, &x)
	x.Took = time.Since(x.Began)
	if r == nil {
		cancel()
		return x, nil
	}
	_, _, x.Written = r.conn.gate.sent()
	return x, stream{r.resp.Body, sync.OnceFunc(func() {
		defer cancel()
		r.abandon()
	})}
}

// abandon closes a response that may not have been read to its end, and its connection.
func (r *unread) abandon() {
	// Close the connection first, so that closing the body does not wait for the stream to end.
	if isWhole(r.wrote) {
		r.conn.hangUp()
	} else {
		_, _ = r.conn.gate.seal()
		r.conn.abort()
	}
	_ = r.resp.Body.Close()
}

type stream struct {
	io.Reader

	end func()
}

func (s stream) Close() error {
	s.end()
	return nil
}
