package reconciler_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/reconciler"
	"github.com/leasehold/leasehold/pkg/tools"
)

func TestNewNamesInvalidSetting(t *testing.T) {
	t.Parallel()
	slow := ledgertest.Tool(t, "http://127.0.0.1:1", "slow", tools.Capabilities{Class: tools.ClassNone, MaxRequestMS: 2000}, 1, nil)
	for name, tc := range map[string]struct {
		change func(*reconciler.Config)
		want   string
	}{
		"margin equal to claim TTL":        {func(c *reconciler.Config) { c.Margin = c.ClaimTTL }, "margin"},
		"timeout beyond the longest claim": {func(c *reconciler.Config) { c.ClaimTTL, c.Margin = time.Hour, time.Hour-time.Second }, `"slow"`},
		"retry cap below base":             {func(c *reconciler.Config) { c.RetryCap = c.RetryBase / 2 }, "retry"},
		"zero sweep interval":              {func(c *reconciler.Config) { c.SweepEvery = 0 }, "sweep interval"},
		"sweep limit above 100":            {func(c *reconciler.Config) { c.SweepLimit = 101 }, "sweep limit"},
		"zero stuck limit":                 {func(c *reconciler.Config) { c.StuckAfter = 0 }, "stuck limit"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := reconciler.DefaultConfig()
			tc.change(&cfg)
			_, err := reconciler.New(cfg, nil, ledgertest.Registry(t, slow), slog.New(slog.DiscardHandler), reconciler.Hooks{})
			if err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("error %v does not name %s", err, tc.want)
			}
		})
	}
	if err := reconciler.DefaultConfig().Validate(ledgertest.Registry(t)); err != nil {
		t.Errorf("the defaults, without tools: %v", err)
	}
}
