//go:build ci

package callbacks_test

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// This example is the only reference for callers that do not use Go.
func TestDocumentedShellExampleSendsAValidCallback(t *testing.T) {
	t.Parallel()
	_, rest, found := strings.Cut(section(t), "```sh\n")
	if !found {
		t.Fatal("the section has no shell example")
	}
	script, _, _ := strings.Cut(rest, "```")
	b := setup(t, nil)
	id := b.unknown(tool)
	cmd := exec.CommandContext(t.Context(), "sh", "-eu", "-c", script)
	cmd.Env = append(os.Environ(), "operation_id="+string(id), "run_id="+about(t, id).RunID.String(),
		"secret_file="+b.secretFile, "leasehold="+b.url)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v (it needs sh, openssl and curl): %s", err, out)
	}
	if !strings.Contains(string(out), `"code":"recorded"`) {
		t.Errorf("it was answered %s", out)
	}
	if got := b.kept(id); got != "evidence succeeded true" {
		t.Errorf("kept %s", got)
	}
	if got := b.Text(`SELECT remote_id || ' ' || result::text FROM leasehold.operation_journal WHERE message IS NOT NULL`); got != `order-77 {"parcels": 2}` {
		t.Errorf("kept %s", got)
	}
	if b.Status(id) != protocol.OperationUnknown {
		t.Errorf("the operation is %s", b.Status(id))
	}
}
