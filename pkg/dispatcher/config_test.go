package dispatcher_test

import (
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/tools"
)

func TestNewNamesInvalidSetting(t *testing.T) {
	t.Parallel()
	slow := ledgertest.Tool(t, "http://127.0.0.1:1", "slow", unkeyed(), 1, nil)
	for name, tc := range map[string]struct {
		change func(*dispatcher.Config)
		want   string
	}{
		"margin equal to claim TTL":        {func(c *dispatcher.Config) { c.Margin = c.ClaimTTL }, "margin"},
		"timeout beyond the longest claim": {func(c *dispatcher.Config) { c.ClaimTTL, c.Margin = time.Hour, time.Hour-time.Second }, `"slow"`},
		"zero poll interval":               {func(c *dispatcher.Config) { c.Poll = 0 }, "poll interval"},
		"claim batch above 100":            {func(c *dispatcher.Config) { c.ClaimBatch = 101 }, "claim batch"},
		"zero backlog":                     {func(c *dispatcher.Config) { c.BacklogBytes = 0 }, "backlog"},
		"longest pause below cap":          {func(c *dispatcher.Config) { c.PauseLongest = time.Second }, "pauses"},
		"zero drain grace":                 {func(c *dispatcher.Config) { c.DrainGrace = 0 }, "drain grace"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			cfg := dispatcher.DefaultConfig()
			tc.change(&cfg)
			_, err := dispatcher.New(cfg, nil, ledgertest.Registry(t, slow), slog.New(slog.DiscardHandler), dispatcher.Hooks{})
			if err == nil || !strings.Contains(err.Error(), tc.want) {
				t.Errorf("error %v does not name %s", err, tc.want)
			}
		})
	}
	// A new installation has no tools yet, which is valid.
	var none []tools.Tool
	if err := dispatcher.DefaultConfig().Validate(ledgertest.Registry(t, none...)); err != nil {
		t.Errorf("a dispatcher without tools: %v", err)
	}
	if err := dispatcher.DefaultConfig().Validate(ledgertest.Registry(t, slow)); err != nil {
		t.Errorf("the defaults: %v", err)
	}
}
