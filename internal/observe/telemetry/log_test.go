package telemetry

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"strings"
	"testing"
	"testing/slogtest"

	"github.com/leasehold/leasehold/pkg/protocol"
)

func parseLines(t *testing.T, b []byte) []map[string]any {
	t.Helper()
	var out []map[string]any
	for line := range strings.Lines(string(b)) {
		m := map[string]any{}
		if err := json.Unmarshal([]byte(line), &m); err != nil {
			t.Fatalf("%v in %s", err, line)
		}
		out = append(out, m)
	}
	return out
}

func TestTraceHandlerPassesSlogtest(t *testing.T) {
	t.Parallel()
	var b bytes.Buffer
	slogtest.Run(t, func(t *testing.T) slog.Handler {
		t.Helper()
		b.Reset()
		return WithTrace(slog.NewJSONHandler(&b, nil))
	}, func(t *testing.T) map[string]any {
		t.Helper()
		return parseLines(t, b.Bytes())[0]
	})
}

func TestRecordOfARunGetsATopLevelTraceID(t *testing.T) {
	t.Parallel()
	const text, trace = "0199a3c1-7b2e-7c55-9d3e-5a4f0c2b1a90", "0199a3c17b2e7c559d3e5a4f0c2b1a90"
	run, err := protocol.ParseRunID(text)
	if err != nil {
		t.Fatal(err)
	}
	op, err := protocol.NewOperationID("default", run, "charge", 1)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		name string
		want any
		log  func(*slog.Logger)
	}{
		{"an id", trace, func(l *slog.Logger) { l.Info("x", "run_id", run) }},
		{"its text", trace, func(l *slog.Logger) { l.Info("x", "a", 1, "run_id", text) }},
		{"an operation", trace, func(l *slog.Logger) { l.Info("x", "operation_id", op) }},
		{"a logger of the run", trace, func(l *slog.Logger) { l.With("run_id", run, "a", 1).Info("x", "operation_id", op) }},
		{"a logger of the run, in a group", trace, func(l *slog.Logger) { l.With("run_id", run).WithGroup("g").With("b", 2).Info("x", "c", 3) }},
		{"no run", nil, func(l *slog.Logger) { l.Info("x", "run_id", "none", "operation_id", "x") }},
		{"somebody else's run", nil, func(l *slog.Logger) { l.WithGroup("g").Info("x", "run_id", run) }},
		{"a trace of its own", "abc", func(l *slog.Logger) { l.Info("x", "trace_id", "abc", "run_id", run) }},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			var b bytes.Buffer
			c.log(slog.New(WithTrace(slog.NewJSONHandler(&b, nil))))
			if got := parseLines(t, b.Bytes())[0][KeyTraceID]; got != c.want || strings.Count(b.String(), KeyTraceID) > 1 {
				t.Errorf("trace %v, want %v: %s", got, c.want, &b)
			}
		})
	}
}

func TestDerivedLoggersDoNotShareAttributes(t *testing.T) {
	t.Parallel()
	var b bytes.Buffer
	base := slog.New(WithTrace(slog.NewJSONHandler(&b, nil))).With("a", 1)
	more := make([]any, 0, 8) // spare capacity exposes an append that aliases the slice
	more = append(more, "run_id", "0199a3c1-7b2e-7c55-9d3e-5a4f0c2b1a90")
	base.With(append(more, "who", "first")...).Info("x")
	base.With(append(more, "who", "second")...).Info("x")
	for i, who := range []string{"first", "second"} {
		if m := parseLines(t, b.Bytes())[i]; m["who"] != who || m[KeyTraceID] == nil {
			t.Errorf("%s logger wrote %v", who, m)
		}
	}
}

func TestNewLoggerAppliesLevelAndFormat(t *testing.T) {
	t.Parallel()
	var b bytes.Buffer
	log, err := NewLogger(&b, "warn", "text")
	if err != nil {
		t.Fatal(err)
	}
	log.Info("quiet")
	log.Warn("loud")
	if s := b.String(); strings.Contains(s, "quiet") || !strings.Contains(s, "msg=loud") {
		t.Errorf("wrote %q", s)
	}
	for _, bad := range [][2]string{{"loud", "json"}, {"info", "xml"}} {
		if _, err := NewLogger(&b, bad[0], bad[1]); err == nil {
			t.Errorf("%v was accepted", bad)
		}
	}
}
