package protocol_test

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/protocol"
)

func TestParseDurationAcceptsDays(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]time.Duration{
		"0": 0, "90s": 90 * time.Second, "7d": 168 * time.Hour, "1.5d": 36 * time.Hour,
		"2d12h": 60 * time.Hour, "-1d1h": -25 * time.Hour, "-0d1h": -time.Hour,
	} {
		if got, err := protocol.ParseDuration(text); err != nil || got != want {
			t.Errorf("ParseDuration(%q) = %v, %v; want %v", text, got, err, want)
		}
	}
}

func TestParseDurationRejectsMalformedText(t *testing.T) {
	t.Parallel()
	for _, text := range []string{"", "7", "d", "7days", "1h2d", "1d2d", "1d-1h", "1d5", "1w", "106752d", "106751d24h"} {
		if got, err := protocol.ParseDuration(text); err == nil {
			t.Errorf("ParseDuration(%q) = %v, want an error", text, got)
		}
	}
}
