package otlp_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"go.uber.org/goleak"

	"github.com/leasehold/leasehold/internal/observe/otlp"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tracing"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// test/e2e/observability covers a healthy collector.
func TestRejectedSpansAreCountedAndLogged(t *testing.T) {
	t.Parallel()
	collector := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Error(w, "no", http.StatusBadRequest)
	}))
	defer collector.Close()
	var log strings.Builder
	lost := 0
	p, err := otlp.Start(t.Context(), otlp.Options{
		Endpoint: collector.URL, Service: "leasehold-worker",
		Failed: func(n int) { lost += n }, Logger: slog.New(slog.NewTextHandler(&log, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, s := p.Tracer().Execution(t.Context(), tracing.Execution{Lease: protocol.Lease{RunID: protocol.RunID(uuid.New())}})
	s.RunEnded(protocol.RunFailed, time.Second)
	s.End()
	if tracing.TraceParent(ctx) == "" {
		t.Error("there is no trace")
	}
	if err := p.Stop(context.WithoutCancel(t.Context())); err != nil {
		t.Error(err)
	}
	if lost != 2 || !strings.Contains(log.String(), "spans cannot be sent") {
		t.Errorf("%d lost spans; the log says %q", lost, log.String())
	}
}
