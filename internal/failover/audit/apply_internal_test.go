package audit

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

func TestListedEffectEncryptsItsIntent(t *testing.T) {
	t.Parallel()
	keysets, err := datapolicy.NewKeysets()
	if err != nil {
		t.Fatal(err)
	}
	keys, err := datapolicy.NewKeys(t.Context(), datapolicy.Source{Seal: string(keysets.Seal), Digest: string(keysets.Digest)})
	if err != nil {
		t.Fatal(err)
	}
	policy := &datapolicy.Policy{Request: map[string]datapolicy.Action{"/to/a~1b": datapolicy.ActionEncrypt}}
	tool := tools.Tool{Name: "pay", Capabilities: tools.Capabilities{IntentKey: "/to/a~1b", OnceWithinMS: 1}}
	sealer := datapolicy.NewRequests(keys, map[string]*datapolicy.Policy{"pay": policy})
	listed, err := listedEffect(tool, sealer, tools.Effect{
		OperationID: "acme/0197f5d2-7d8e-4a43-9d2b-1f2c3d4e5f60/pay/1", Intent: `"card-number"`,
	})
	if err != nil || strings.Contains(string(listed.Request), "card-number") {
		t.Fatalf("%s, %v", listed.Request, err)
	}
	repeat, _, err := sealer.Seal("pay", "another call", "acme", json.RawMessage(`{"to":{"a/b":"card-number"}}`), nil, false)
	if _, digest, _ := protocol.DigestRequest(repeat); err != nil || digest != listed.Digest {
		t.Errorf("a repeat has the digest %s, and the effect %s: %v", digest, listed.Digest, err)
	}
}

func TestEffectThatTwoToolsListHasNoIntent(t *testing.T) {
	t.Parallel()
	var found []*Difference
	for _, row := range [][2]string{{"pay", "a"}, {"refund", "a"}, {"pay", "b"}} {
		found = append(found, &Difference{Tool: row[0], RemoteID: row[1], effect: &tools.Effect{Intent: row[1]}})
	}
	dropSharedIntents(found)
	if got := found[0].effect.Intent + found[1].effect.Intent + found[2].effect.Intent; got != "b" {
		t.Errorf("the intents %q are left", got)
	}
}
