package toolstest_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/toolstest"
)

// chatty calls Struck repeatedly. The HTTP remote once did so after the connection had ended, which
// cancelled the next call.
type chatty struct {
	*toolstest.HTTP

	said atomic.Pointer[func()]
}

func (c *chatty) Arm(o toolstest.Order) bool {
	c.said.Store(&o.Struck)
	return c.HTTP.Arm(o)
}

func TestStruckCancelsOnlyFaultedCall(t *testing.T) {
	t.Parallel()
	s := suite(key(), toolstest.Dialect{}, nil)
	start := s.Start
	s.Start = func(t testing.TB) (toolstest.Remote, tools.Tool) {
		r, tool := start(t)
		c := &chatty{HTTP: r.(*toolstest.HTTP)}
		before := tool.Adapter
		var calls atomic.Int32
		tool.Adapter = faultyCaller{before, func(ctx context.Context, req tools.Request) tools.Outcome {
			if f := c.said.Load(); f != nil && calls.Add(1) > 1 {
				(*f)()
				if ctx.Err() != nil {
					t.Errorf("call %d of %s was given up", req.Attempt, req.OperationID)
				}
			}
			return before.Call(ctx, req)
		}}
		return c, tool
	}
	toolstest.Run(t, s)
}
