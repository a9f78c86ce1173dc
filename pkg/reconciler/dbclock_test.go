package reconciler

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// If the database's clock jumps forward during a request, the settle window appears to be over.
// "Not found" would then count as proof, just before the effect appears.
func TestClockJumpResetsSteadyTime(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		jump   time.Duration // jump of the database's clock after ten steady seconds
		passes time.Duration // time from the jump to the last reading
		steady time.Duration
	}{
		"no jump":                  {jump: 0, passes: 5 * time.Second, steady: 15 * time.Second},
		"forward":                  {jump: time.Minute, passes: 5 * time.Second, steady: 5 * time.Second},
		"back":                     {jump: -time.Minute, passes: 5 * time.Second, steady: 5 * time.Second},
		"forward by half a second": {jump: 500 * time.Millisecond, passes: 5 * time.Second, steady: 5 * time.Second},
		"seen at once":             {jump: time.Minute, passes: 0, steady: 0},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				var c dbClock
				var ahead time.Duration
				read := func() time.Duration {
					before := protocol.Now()
					steady, _ := c.read(time.Now().Add(ahead), before, protocol.Now())
					return steady
				}
				// An Instant also reads CLOCK_BOOTTIME, which keeps running in the bubble.
				since := protocol.Now()
				if steady := read(); steady > since.Elapsed() {
					t.Errorf("the first reading vouches for %s before it", steady)
				}
				for range 10 {
					pass(time.Second)
					read()
				}
				ahead = tc.jump
				if tc.jump != 0 {
					since = protocol.Now()
				}
				read()
				pass(tc.passes)
				if steady := read(); steady < tc.steady || steady > since.Elapsed() {
					t.Errorf("steady for %s, want %s", steady, tc.steady)
				}
			})
		})
	}
}

func TestSmallClockJumpsAccumulate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c dbClock
		var ahead, steady time.Duration
		for range 20 {
			before := protocol.Now()
			steady, _ = c.read(time.Now().Add(ahead), before, protocol.Now())
			ahead += 60 * time.Millisecond
			pass(time.Second)
		}
		if steady > 5*time.Second {
			t.Errorf("a clock that gained 1.2 s in 20 counts as steady over %s", steady)
		}
	})
}

func TestClockJumpIsReportedOnceWithItsSize(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c dbClock
		var ahead time.Duration
		read := func() time.Duration {
			before := protocol.Now()
			c.read(time.Now().Add(ahead), before, protocol.Now())
			return c.takeJump()
		}
		for _, to := range []time.Duration{0, time.Minute, time.Minute, -time.Hour} {
			pass(time.Second)
			before, began := ahead, protocol.Now()
			ahead = to
			if by := read(); (by - (to - before)).Abs() > began.Elapsed() {
				t.Errorf("set from %s to %s: told of %s", before, to, by)
			}
			pass(time.Second)
			if by := read(); by != 0 {
				t.Errorf("told again, of %s", by)
			}
		}
	})
}

func TestSlowClockReadingRaisesMaxJump(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		var c dbClock
		before := protocol.Now()
		pass(3 * time.Second)
		if _, maxJump := c.read(time.Now(), before, protocol.Now()); maxJump < 3*time.Second {
			t.Errorf("it can hide %s", maxJump)
		}
	})
}

// pass advances synctest's fake clock.
func pass(d time.Duration) { <-time.After(d) }

func TestSettleWindowRequiresSteadyClock(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		sinceSend, settleLeft, steady time.Duration
		waits                         time.Duration
	}{
		"steady since the send":     {sinceSend: 8 * time.Second, settleLeft: -3 * time.Second, steady: time.Minute, waits: -3 * time.Second},
		"just after a jump":         {sinceSend: time.Hour, settleLeft: 5*time.Second - time.Hour, steady: 0, waits: 5 * time.Second},
		"some time after a jump":    {sinceSend: time.Hour, settleLeft: 5*time.Second - time.Hour, steady: 3 * time.Second, waits: 2 * time.Second},
		"steady for a whole window": {sinceSend: time.Hour, settleLeft: 5*time.Second - time.Hour, steady: 6 * time.Second, waits: -time.Second},
		"window still open":         {sinceSend: time.Second, settleLeft: 4 * time.Second, steady: 2 * time.Second, waits: 4 * time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			synctest.Test(t, func(t *testing.T) {
				rd := round{before: protocol.Now(), after: protocol.Now(), steady: tc.steady}
				rd.op.SinceSend, rd.op.SettleLeft = tc.sinceSend, tc.settleLeft
				if got := max(rd.facts().SettleLeft, rd.facts().ClockLeft); (got - tc.waits).Abs() > rd.before.Elapsed() {
					t.Errorf("waits %s, want %s", got, tc.waits)
				}
			})
		})
	}
}
