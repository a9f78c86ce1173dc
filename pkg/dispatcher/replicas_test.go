//go:build ci

package dispatcher_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
)

func TestIdleDispatchersLeaveANotificationToOne(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const dispatchers, calls = 6, 10
	for range dispatchers {
		st := &countedClaims{Store: b.small()}
		ledgertest.Run(t, b.dispatcher(t, neverPolls(), st, b.tool(t, "pay", keyed(), 4, nil)))
		b.Until("the listener", st.listening.Load)
	}
	pace := time.Tick(50 * time.Millisecond) // faster notifications would share their claims anyway
	b.Until("few empty claims for each call", func() bool {
		b.events.emptyClaims.Store(0)
		for range calls {
			<-pace
			b.allSucceed(b.Plan("pay", keyed(), `{}`))
		}
		return b.events.emptyClaims.Load() <= 2*calls
	})
}
