package datapolicy_test

import (
	"encoding/json"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

const operation = protocol.OperationID("acme/01900000-0000-7000-8000-000000000001/charge/1")

func keysOf(t *testing.T, k datapolicy.Keysets) *datapolicy.Keys {
	t.Helper()
	keys, err := datapolicy.NewKeys(t.Context(), datapolicy.Source{Seal: string(k.Seal), Open: string(k.Open), Digest: string(k.Digest)})
	if err != nil {
		t.Fatal(err)
	}
	return keys
}

type bundle struct {
	t      *testing.T
	first  datapolicy.Keysets
	policy *datapolicy.Policy
}

func setup(t *testing.T) bundle {
	t.Helper()
	k, err := datapolicy.NewKeysets()
	if err != nil {
		t.Fatal(err)
	}
	return bundle{t, k, &datapolicy.Policy{
		Request: map[string]datapolicy.Action{"/card/number": datapolicy.ActionEncrypt},
		Result:  map[string]datapolicy.Action{"/token": datapolicy.ActionEncrypt, "/iban": datapolicy.ActionMask},
	}}
}

// seal encrypts a request as a worker does, without the private keyset.
func (b bundle) seal(k datapolicy.Keysets, body string, as *protocol.Sealing) (json.RawMessage, string, *protocol.Sealing) {
	b.t.Helper()
	k.Open = nil
	sealer := datapolicy.NewRequests(keysOf(b.t, k), map[string]*datapolicy.Policy{"pay": b.policy})
	sealed, how, err := sealer.Seal("pay", string(operation), "acme", json.RawMessage(body), as, false)
	if err != nil {
		b.t.Fatal(err)
	}
	canonical, digest, err := protocol.DigestRequest(sealed)
	if err != nil {
		b.t.Fatal(err)
	}
	return canonical, digest, how
}
