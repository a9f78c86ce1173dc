package dbcall

import (
	"context"
	"errors"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
)

const (
	// maxHalvings reduces a batch of 1,000 rows to one.
	maxHalvings = 9
	// timeoutHalvings is how many times one timeout halves the batch size. Halving only once would take many slow timeouts to
	// reach a size that works.
	timeoutHalvings = 3
	// splitCalls is the number of successful calls in which a loop serves only half of the tenants, after even its
	// smallest batch has timed out.
	splitCalls = 12

	queryCanceled = "57014"
)

// Batches sizes the batches of background loops, so that no loop repeats a batch that has timed out. The SQL functions batch_size
// and in_batch apply the sizes. A call at the full size is sent without extra settings.
//
// A timeout shrinks the batch, and each quick success doubles it. If the smallest batch times out, the next calls serve only half
// of the tenants. Each further timeout selects a different half.
type Batches struct {
	timeout time.Duration

	mu    sync.Mutex // guards sizes
	sizes map[string]batchSize
}

// NewBatches returns Batches whose attempts end after timeout.
func NewBatches(timeout time.Duration) *Batches {
	return &Batches{timeout: timeout, sizes: map[string]batchSize{}}
}

// Sized puts c under the control of b. Calls with one verb share a size.
func (b *Batches) Sized(c Call) Call {
	c.Batches = b
	c.Timeout = b.timeout
	return c
}

// batchSize is the state of one loop. The zero value is a full batch of all tenants.
type batchSize struct {
	halvings int
	// splits counts the timeouts of the smallest batch, and so selects the half of the tenants.
	splits int
	// splitLeft is the number of calls until all tenants are served again.
	splitLeft int
}

func (s batchSize) isReduced() bool { return s.halvings > 0 || s.splitLeft > 0 }

func (s batchSize) split() string {
	if s.splitLeft == 0 {
		return ""
	}
	return strconv.Itoa(s.splits - 1)
}

// after returns the size that follows an attempt.
func (s batchSize) after(err error, quick bool) batchSize {
	pg, ok := errors.AsType[*pgconn.PgError](err)
	cancelled := ok && pg.Code == queryCanceled
	switch {
	case err == nil:
		s.splitLeft = max(s.splitLeft-1, 0)
		if quick {
			s.halvings = max(s.halvings-1, 0)
		}
	case cancelled && s.halvings == maxHalvings:
		s.splits++
		s.splitLeft = splitCalls
	case cancelled:
		s.halvings = min(s.halvings+timeoutHalvings, maxHalvings)
	case errors.Is(err, context.DeadlineExceeded):
		// The client timed out, so either the batch is too large or the network is down. Halve the batch only once, because the backlog
		// after an outage needs large batches. A reduced batch also gets a server-side timeout. So if the statement is really too slow,
		// the server cancels the next attempt, and the cases above shrink the batch further.
		s.halvings = max(s.halvings, 1)
	}
	return s
}

// begin returns the batch size for an attempt, and a function to call with the attempt's error. If the batch is reduced
// and c.ServerLimit is zero, begin sets that limit so that the server cancels the statement just before the deadline of
// ctx.
func (b *Batches) begin(ctx context.Context, c *Call) (size batchSize, end func(error)) {
	if b == nil {
		return size, func(error) {}
	}
	deadline, _ := ctx.Deadline()
	left := func() time.Duration { return time.Until(deadline) } //nolint:forbidigo // the caller's own deadline, not a database time
	allowed := left()
	verb := c.Verb
	b.mu.Lock()
	defer b.mu.Unlock()
	size = b.sizes[verb]
	if size.isReduced() && c.ServerLimit == 0 {
		c.ServerLimit = max(allowed*9/10, time.Millisecond)
	}
	return size, func(err error) {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.sizes[verb] = b.sizes[verb].after(err, left() > allowed*6/10)
	}
}

const reduceBatchSQL = `SELECT set_config('leasehold.batch_halvings', $1::integer::text, true), set_config('leasehold.batch_split', $2, true)`
