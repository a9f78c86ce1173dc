//go:build suite

package python_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/replay/runcheck"
	"github.com/leasehold/leasehold/internal/testutil/modeltest"
)

func TestCheckReplaysRunsAgainstAnApp(t *testing.T) {
	t.Parallel()
	model := modeltest.Start(func(modeltest.Request) modeltest.Reply { return modeltest.Reply{Text: "Hello"} })
	t.Cleanup(model.Close)
	workflows := []string{"talk", "changed", "taxed", "buggy", "fatal"}
	s := newSite(t, "edited:app", "["+strings.Join(workflows, ", ")+"]", "[]")
	s.config += fmt.Sprintf("models: [{name: main, api: chat, model: scripted, base_url: %q}]\n", model.BaseURL)
	s.startAll()
	for _, name := range workflows[:4] {
		s.submitMany(name, name, 2)
	}
	s.submitMany("fatal", "fatal", 1)
	s.await("the runs wait for their signal", func() bool {
		return s.Number(`SELECT count(*) FROM leasehold.run_journal WHERE payload #>> '{note,signal}' = 'go'`) == 9
	})
	check := func(wantCode int, environ ...string) (report runcheck.Report) {
		t.Helper()
		environ = slices.Concat(s.environ, environ, []string{"LEASEHOLD_DATABASE_DSN=" + s.DB.DSN("auditor")})
		got := s.Leasehold(environ, "run", "check", "--app", s.app, "--config", s.File(s.config), "-o", "json")
		if err := json.Unmarshal([]byte(got.Out), &report); err != nil || got.Code != wantCode {
			t.Fatalf("%v: %+v", err, got)
		}
		return report
	}

	if report := check(0); report.Fit != 9 || len(report.Groups)+len(report.Entries) > 0 {
		t.Errorf("unchanged code: %+v", report)
	}
	report := check(4, "EDITED=1")
	var got []string
	for _, g := range report.Groups {
		got = append(got, fmt.Sprintf("%s %s %d: %s; %s; %s", g.Workflow, g.Verdict, g.Count, g.Reason, g.Recorded, g.Runs[0].Error))
	}
	want := []string{
		`buggy misfit 2: the code fails before the end of the journal; Signal "go" named go; KeyError: 'typo'`,
		`changed misfit 2: the request changed; Call "send:*" to send; `,
		`taxed cannot_tell 2: the code stops before it has reached a recorded step; Call "send:*" to send; `,
		`fatal cannot_tell 1: the app ended during the replay; ; `,
	}
	if !slices.Equal(got, want) || report.Fit != 2 {
		t.Errorf("%d runs fit, and the groups are:\n%s", report.Fit, strings.Join(got, "\n"))
	}
	if len(report.Entries) != 1 || report.Entries[0].Tool != "added" {
		t.Errorf("entries: %+v", report.Entries)
	}
	if n := len(model.Requests()); n != 2 {
		t.Errorf("the model has had %d requests from 2 runs", n)
	}
}
