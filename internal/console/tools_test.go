package console_test

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/store"
)

func TestToolsPageNamesTheBottleneck(t *testing.T) {
	t.Parallel()
	s := setup(t)
	s.Plan("mail", mail, `{"to":"ann"}`)
	if err := s.Dispatcher.ReportBottlenecks(t.Context(), map[string]store.ToolLimit{"mail": store.LimitFleetRate}, time.Hour); err != nil {
		t.Fatal(err)
	}
	if got := s.send("vera", "/tools", "", nil); !strings.Contains(got.body, "waiting for the <code>fleet.rate</code> limit") {
		t.Errorf("status %d, and no bottleneck is shown", got.status)
	}
}
