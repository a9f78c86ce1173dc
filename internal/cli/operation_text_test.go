//go:build ci

package cli_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/runtest"
	"github.com/leasehold/leasehold/pkg/tools"
)

func TestCommandsExplainJobsRejectionsAndWaitingUndos(t *testing.T) {
	t.Parallel()
	s := serve(t)
	cloud := runtest.StartCloud(t, s.Scene, nil)
	cloud.Create("paris", tools.Rejected)
	cloud.Create("berlin", tools.InProgress)
	lost := cloud.Abandon("oslo")
	rejected, job := cloud.AwaitCall(tools.Rejected), cloud.AwaitCall(tools.InProgress)
	for command, want := range map[string]string{
		"run show " + s.Column(rejected, "run_id"):     "error: rejected: no quota left",
		"run show -o table " + s.Column(job, "run_id"): `(?s)call create +in progress .*next check at .*effects.*in progress +create`,
		"run show -o json " + s.Column(job, "run_id"):  `"status": ?"unknown"`,
		"operation show -o table " + string(job):       "status +in progress",
		"operation show -o tsv " + string(job):         `status\s+unknown`,
		"operation list -o tsv":                        string(job) + "\tunknown",
		"run list --stuck":                             "review\tundo waits for step server: call to create needs manual review",
	} {
		if code, out, said := s.as("vera", strings.Fields(command)...); code != 0 || !regexp.MustCompile(want).MatchString(out) {
			t.Errorf("%s: exit code %d, want %s:\n%s%s", command, code, want, out, said)
		}
	}
	s.expect("cli", "operation show -o table "+string(lost), 200, "on_cancel: complete")
}
