package sizing_test

import (
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/config/sizing"
)

func durations(min, max time.Duration) *rapid.Generator[time.Duration] {
	return rapid.Map(rapid.Int64Range(int64(min/time.Millisecond), int64(max/time.Millisecond)),
		func(ms int64) time.Duration { return time.Duration(ms) * time.Millisecond })
}

func loads() *rapid.Generator[sizing.Load] {
	return rapid.Custom(func(t *rapid.T) sizing.Load {
		l := sizing.Load{
			DatabaseP99: durations(1*time.Millisecond, 10*time.Second).Draw(t, "p99"),
			Pause:       durations(0, 30*time.Minute).Draw(t, "pause"),
			Takeover:    durations(time.Second, time.Hour).Draw(t, "takeover"),
			Missed:      rapid.IntRange(0, 10).Draw(t, "missed"),
			Runs:        rapid.IntRange(1, 1_000_000).Draw(t, "runs"),
			Slots:       rapid.IntRange(1, 10_000).Draw(t, "slots"),
			Operations:  rapid.Float64Range(0, 100_000).Draw(t, "operations"),
			ToolLatency: durations(time.Millisecond, 30*time.Minute).Draw(t, "latency"),
			InFlight:    rapid.IntRange(1, 10_000).Draw(t, "in flight"),
			Connections: rapid.IntRange(2, 1000).Draw(t, "connections"),
		}
		l.ToolTimeout = durations(l.ToolLatency, 30*time.Minute).Draw(t, "timeout")
		return l
	})
}

func TestPlanIsAValidConfigurationThatMeetsTheRequirements(t *testing.T) {
	t.Parallel()
	planned := 0
	rapid.Check(t, func(t *rapid.T) {
		l := loads().Draw(t, "load")
		p, err := sizing.Compute(l)
		if err != nil {
			if !strings.HasPrefix(err.Error(), "takeover: ") {
				t.Fatalf("a legal load was refused: %v", err)
			}
			return
		}
		planned++
		s := p.Settings
		set := []string{"database.dsn=postgres://leasehold@localhost/leasehold"}
		for _, x := range s.List() {
			set = append(set, x.Key+"="+x.Value.String())
		}
		if _, err := config.Load(config.Options{Set: set}); err != nil {
			t.Errorf("%+v: %v", s, err)
		}
		if found := s.LeaseTTL + 2*time.Second + 4*l.DatabaseP99; found > l.Takeover {
			t.Errorf("%+v: taken over after %s", s, found)
		}
		last := time.Duration(l.Missed+1)*s.HeartbeatInterval + l.Pause + s.HeartbeatTimeout
		if last > s.LeaseTTL-s.TrustMargin {
			t.Errorf("%+v: a worker that is well may give up after %s", s, last)
		}
		if min(l.ToolTimeout, time.Minute)+s.SendMargin > s.ClaimTTL || s.ClaimTTL > 2*(time.Minute+s.SendMargin) {
			t.Errorf("%+v: an answer in time may come after its claim", s)
		}
		if (p.Workers-1)*l.Slots < l.Runs || float64((p.Dispatchers-1)*l.InFlight) < p.InFlight {
			t.Errorf("%+v: the loss of one process is a loss of capacity", p)
		}
	})
	if planned == 0 {
		t.Error("every load was refused")
	}
}

func TestInfeasibleTakeoverErrorSuggestsAFeasibleOne(t *testing.T) {
	t.Parallel()
	l := sizing.Default()
	l.Takeover = 3 * time.Second
	_, err := sizing.Compute(l)
	if err == nil {
		t.Fatal("a takeover after 3s that rides out a pause of 10s was promised")
	}
	_, enough, _ := strings.Cut(err.Error(), "need at least ")
	enough, _, _ = strings.Cut(enough, ",")
	if l.Takeover, err = time.ParseDuration(enough); err != nil {
		t.Fatal(err)
	}
	if _, err := sizing.Compute(l); err != nil {
		t.Errorf("not even the proposed %s is enough: %v", enough, err)
	}
}

func TestComputeNamesTheValueThatIsOutOfRange(t *testing.T) {
	t.Parallel()
	for name, spoil := range map[string]func(l *sizing.Load){
		"database-p99": func(l *sizing.Load) { l.DatabaseP99 = 0 },
		"pause":        func(l *sizing.Load) { l.Pause = -1 },
		"takeover":     func(l *sizing.Load) { l.Takeover = 2 * time.Hour },
		"missed":       func(l *sizing.Load) { l.Missed = -1 },
		"runs":         func(l *sizing.Load) { l.Runs = 0 },
		"slots":        func(l *sizing.Load) { l.Slots = 0 },
		"operations":   func(l *sizing.Load) { l.Operations = -1 },
		"tool-latency": func(l *sizing.Load) { l.ToolLatency = 0 },
		"tool-timeout": func(l *sizing.Load) { l.ToolTimeout = l.ToolLatency - 1 },
		"in-flight":    func(l *sizing.Load) { l.InFlight = 0 },
		"connections":  func(l *sizing.Load) { l.Connections = 1 },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l := sizing.Default()
			spoil(&l)
			if _, err := sizing.Compute(l); err == nil || !strings.HasPrefix(err.Error(), name+" must be") {
				t.Errorf("got %v", err)
			}
		})
	}
}
