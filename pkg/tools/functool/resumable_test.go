package functool_test

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/internal/resume"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
)

func export(context.Context, order) (string, error) { return "", functool.InProgress("job", 0) }

func TestResumableOptionsAreChecked(t *testing.T) {
	t.Parallel()
	const day = 24 * time.Hour
	for want, factory := range map[string]tools.Factory{
		"":                           functool.New("t", functool.Options{Resumable: true, Timeout: 7 * day, Approval: true}, export),
		"timeout: a resumable tool":  functool.New("t", functool.Options{Resumable: true}, export),
		"heartbeat: needs Resumable": functool.New("t", functool.Options{Heartbeat: time.Minute}, export),
		"heartbeat: must be from":    functool.New("t", functool.Options{Resumable: true, Timeout: day, Heartbeat: time.Hour}, export),
		"allows no query":            functool.NewWithQuery("t", functool.Options{Resumable: true, Timeout: day}, export, export),
		"class or on_cancel":         functool.New("t", functool.Options{Resumable: true, Timeout: day, OnCancel: tools.OnCancelPerson}, export),
		"attempts: needs":            functool.New("t", functool.Options{Resumable: true, Timeout: day, Attempts: 3}, export),
	} {
		if _, err := factory.Describe(nil); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want %q", err, want)
		}
	}
}

// An accepted job would forbid every later attempt.
func TestResumableFunctionCannotAcceptAJob(t *testing.T) {
	t.Parallel()
	a, _, err := functool.New("t", functool.Options{Resumable: true, Timeout: time.Hour}, export).New("t", nil, tools.Deps{})
	if err != nil {
		t.Fatal(err)
	}
	if o := a.Call(resume.New(func() {}).Context(t.Context()), tools.Request{Body: []byte(`{}`)}); o.Kind != tools.Unknown || o.Accepted {
		t.Errorf("the outcome is %+v", o)
	}
}

func TestSavedProgressIsSmallAndHasNoSecrets(t *testing.T) {
	t.Parallel()
	attempt := resume.New(func() {})
	ctx, secrets := secret.Track(attempt.Context(t.Context()))
	secrets.Learn("sk_live_0123456789")
	if err := functool.SaveProgress(ctx, "next?page=2"); err != nil {
		t.Error(err)
	}
	err := functool.SaveProgress(ctx, "next?page=3&key=sk_live_0123456789")
	if err == nil || strings.Contains(err.Error(), "0123456789") || string(attempt.Progress()) != `"next?page=2"` {
		t.Errorf("saved %s: %v", attempt.Progress(), err)
	}
	if _, err := functool.Progress[int](ctx); err == nil {
		t.Error("a string was read as an integer")
	}
	if err := functool.SaveProgress(t.Context(), strings.Repeat("x", 1023)); err == nil {
		t.Error("1,025 bytes were accepted")
	}
	attempt.Protected = true
	if functool.SaveProgress(ctx, "ann@example.com") == nil || functool.SaveProgress(ctx, 7) != nil || string(attempt.Progress()) != "7" {
		t.Errorf("under a data policy, the progress is %s", attempt.Progress())
	}
}

func TestProgressIsNeverReadAsZero(t *testing.T) {
	t.Parallel()
	type position struct{ LastID int }
	attempt := resume.New(func() {})
	ctx := attempt.Context(t.Context())
	if err := functool.SaveProgress(ctx, position{7}); err != nil {
		t.Fatal(err)
	}
	if at, err := functool.Progress[struct{ After int }](ctx); err == nil || !strings.Contains(err.Error(), "LastID") {
		t.Errorf("a renamed field reads as %+v: %v", at, err)
	}
	if at, err := functool.Progress[struct{ LastID, Pages int }](ctx); err != nil || at.LastID != 7 {
		t.Errorf("with a new field, the progress is %+v: %v", at, err)
	}
	if err := functool.SaveProgress(ctx, struct{ lastID int }{8}); err == nil {
		t.Errorf("an unexported field was saved as %s", attempt.Progress())
	}
}
