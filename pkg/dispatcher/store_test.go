package dispatcher_test

import (
	"log/slog"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/ledgertest"
	"github.com/leasehold/leasehold/pkg/dispatcher"
	"github.com/leasehold/leasehold/pkg/store"
)

// minimalStore has only the required methods.
type minimalStore struct{ dispatcher.Store }

func TestNewLogsMissingStoreMethods(t *testing.T) {
	t.Parallel()
	logged := func(st dispatcher.Store) string {
		var log strings.Builder
		if _, err := dispatcher.New(fast(), st, ledgertest.Registry(t), slog.New(slog.NewTextHandler(&log, nil)), dispatcher.Hooks{}); err != nil {
			t.Fatal(err)
		}
		return log.String()
	}
	if got := logged(struct{ *store.Store }{}); got != "" {
		t.Errorf("a complete store was reported: %s", got)
	}
	got := logged(minimalStore{})
	for _, want := range []string{"minimalStore", "PreparedTools", "ReportBottlenecks:bottleneck reports"} {
		if !strings.Contains(got, want) || strings.Count(got, "\n") != 1 {
			t.Errorf("want one line with %q, got: %s", want, got)
		}
	}
}

func TestMinimalStoreSendsOperations(t *testing.T) {
	t.Parallel()
	b, c := setup(t), keyed()
	c.ResourceKey = "/account" // each result frees the resource, so a claim is due with it
	ledgertest.Run(t, b.dispatcher(t, fast(), minimalStore{b.Dispatcher}, b.tool(t, "pay", keyed(), 4, nil)))
	b.allSucceed(b.Plan("pay", c, slices.Repeat([]string{`{"account":"a"}`}, 10)...))
}
