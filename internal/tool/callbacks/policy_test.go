package callbacks_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/tool/callbacks"
	"github.com/leasehold/leasehold/pkg/tools/callback"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

func TestEncryptedCallbackIsStoredOnceWithoutPlainText(t *testing.T) {
	t.Parallel()
	sets, err := datapolicy.NewKeysets()
	if err != nil {
		t.Fatal(err)
	}
	keys, err := datapolicy.NewKeys(t.Context(), datapolicy.Source{Seal: string(sets.Seal), Digest: string(sets.Digest)})
	if err != nil {
		t.Fatal(err)
	}
	b := setup(t, func(o *callbacks.Options) {
		of := o.Tools[tool]
		of.Guard = datapolicy.NewGuard(&datapolicy.Policy{Result: map[string]datapolicy.Action{"/pin": datapolicy.ActionEncrypt}}, keys)
		o.Tools[tool] = of
	})
	id := b.unknown(tool)
	m := about(t, id)
	m.Result = []byte(`{"pin":"0451-secret","parcels":2}`)
	for _, want := range []string{"recorded", "duplicate"} {
		if r := b.send(b.request(m)); r.code() != want {
			t.Errorf("answered %d %v, want %s", r.status, r.body, want)
		}
	}
	row := b.Text(`SELECT string_agg(j::text, ' ') FROM leasehold.operation_journal j WHERE operation_id = $1 AND message IS NOT NULL`, string(id))
	body, err := m.Encode()
	if err != nil {
		t.Fatal(err)
	}
	// A fingerprint of the plain message would allow guessing the PIN.
	for _, secret := range []string{"0451-secret", callback.Fingerprint(tool, id, body)} {
		if strings.Contains(row, secret) {
			t.Errorf("the journal has %s: %s", secret, row)
		}
	}
	if !strings.Contains(row, "$sealed") || !strings.Contains(row, "parcels") {
		t.Errorf("the journal lacks what was said: %s", row)
	}
}
