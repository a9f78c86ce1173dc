package cli_test

import (
	"errors"
	"net/url"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestHeldCallIsRecordedThroughEveryInterface(t *testing.T) {
	t.Parallel()
	s := serve(t)
	const command = `op resolve $OP --happened --remote-id m1 --result {"n":1} --reason seen`
	requests := map[string]string{
		"cli": command, "remote-cli": command,
		"api":     `/operations/$PATH/resolve {"revision":0,"happened":true,"remote_id":"m1","result":{"n":1},"reason":"seen"}`,
		"console": `/decide operation=$PATH&revision=0&act=happened&remote_id=m1&result={"n":1}&reason=seen`,
	}
	ids := map[string]protocol.OperationID{}
	for via := range requests {
		ids[via] = s.Plan("ship", approvalTool, `{}`)[0]
	}
	closed := s.Operator.SetGate(t.Context(), "closed", store.Actor{Name: "otto", Reason: "restore"})
	_, output := s.through("cli", "failover acknowledge --fenced --no-dispatch --reason restored")
	gate, err := s.Operator.Contract(t.Context())
	if errors.Join(closed, err) != nil || gate.State != "no_dispatch" || !strings.Contains(output, "ship: 4 held") {
		t.Fatalf("gate %q, %v, %v\n%s", gate.State, closed, err, output)
	}
	_, page := s.through("console", "/operations/"+string(ids["console"]))
	if !strings.Contains(page, `name="act" value="happened"`) || !strings.Contains(page, "approval, failover") {
		t.Errorf("the page lacks the action or a hold:\n%s", page)
	}
	for via, request := range requests {
		id := ids[via]
		status, output := s.through(via, strings.NewReplacer("$OP", string(id), "$PATH", url.PathEscape(string(id))).Replace(request))
		if got := s.Column(id, "status") + s.Column(id, "result"); status != 200 || got != `succeeded{"n": 1}` {
			t.Errorf("%s: status %d, operation %s\n%s", via, status, got, output)
		}
	}
}
