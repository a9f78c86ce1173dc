//go:build ci

package datapolicy_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/tink-crypto/tink-go/v2/aead"
	"github.com/tink-crypto/tink-go/v2/insecurecleartextkeyset"
	"github.com/tink-crypto/tink-go/v2/keyset"
	"github.com/tink-crypto/tink-go/v2/prf"
	"github.com/tink-crypto/tink-go/v2/tink"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

func (b bundle) open(k datapolicy.Keysets, body json.RawMessage, id protocol.OperationID) (tools.Request, error) {
	b.t.Helper()
	req, _, err := datapolicy.NewGuard(b.policy, keysOf(b.t, k)).Open(tools.Request{OperationID: id, Body: body})
	return req, err
}

const request = `{"amount":1,"card":{"number":"4000056655665556"}}`

func TestDigestSurvivesKeyRotationAndPolicyChange(t *testing.T) {
	t.Parallel()
	b := setup(t)
	body, digest, how := b.seal(b.first, request, nil)
	again, same, _ := b.seal(b.first, request, how)
	if same != digest || string(again) == string(body) {
		t.Errorf("sealed again: digest %s, was %s; the same ciphertext: %t", same, digest, string(again) == string(body))
	}
	if _, other, _ := b.seal(b.first, strings.Replace(request, "5556", "5557", 1), nil); other == digest {
		t.Error("another card has the same digest")
	}
	second, err := datapolicy.Rotate(b.first.Open)
	if err != nil {
		t.Fatal(err)
	}
	second.Digest = newerDigestKey(t, b.first.Digest)
	b.policy.Request = nil // the recorded Sealing overrides the policy
	rotated, same, _ := b.seal(second, request, how)
	if same != digest {
		t.Errorf("after the rotation the digest is %s, was %s", same, digest)
	}
	b.policy.Request = map[string]datapolicy.Action{"/card/number": datapolicy.ActionEncrypt}
	for name, c := range map[string]json.RawMessage{"before": body, "after": rotated} {
		if got, err := b.open(second, c, operation); err != nil || string(got.Body) != request {
			t.Errorf("sealed %s the rotation it opens as %s, %v", name, got.Body, err)
		}
	}
	if _, err := b.open(b.first, rotated, operation); err == nil {
		t.Error("the newer key was not used")
	}
}

// newerDigestKey adds a primary key, as tinkey would.
func newerDigestKey(t *testing.T, old []byte) []byte {
	t.Helper()
	h, err := insecurecleartextkeyset.Read(keyset.NewJSONReader(strings.NewReader(string(old))))
	if err != nil {
		t.Fatal(err)
	}
	m := keyset.NewManagerFromHandle(h)
	id, err := m.Add(prf.HMACSHA256PRFKeyTemplate())
	if err == nil {
		err = m.SetPrimary(id)
	}
	if err != nil {
		t.Fatal(err)
	}
	if h, err = m.Handle(); err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	if err := insecurecleartextkeyset.Write(h, keyset.NewJSONWriter(&out)); err != nil {
		t.Fatal(err)
	}
	return []byte(out.String())
}

func TestOpenRejectsOtherTenantUndeclaredFieldAndAlteredValue(t *testing.T) {
	t.Parallel()
	b := setup(t)
	body, _, _ := b.seal(b.first, request, nil)
	sealed, err := protocol.Lookup(body, "/card/number")
	if err != nil {
		t.Fatal(err)
	}
	value, _ := protocol.ParseSealed(sealed)
	otherMAC, last := value, "00"
	if strings.HasSuffix(value.MAC, last) { // true for one MAC in 256
		last = "11"
	}
	otherMAC.MAC = value.MAC[:len(value.MAC)-2] + last
	for name, c := range map[string]struct {
		body json.RawMessage
		id   protocol.OperationID
	}{
		"another tenant":                  {body, protocol.OperationID(strings.Replace(string(operation), "acme", "evil", 1))},
		"a field that is not declared":    {json.RawMessage(`{"note":` + string(sealed) + `}`), operation},
		"inside what should be the field": {json.RawMessage(`{"card":` + string(sealed) + `}`), operation},
		"another commitment":              {json.RawMessage(`{"card":{"number":` + string(otherMAC.Encode()) + `}}`), operation},
	} {
		if got, err := b.open(b.first, c.body, c.id); err == nil {
			t.Errorf("%s: opened as %s", name, got.Body)
		}
	}
}

func TestGuardRedactsHiddenValuesFromOutcome(t *testing.T) {
	t.Parallel()
	b := setup(t)
	body, _, _ := b.seal(b.first, request, nil)
	guard := datapolicy.NewGuard(b.policy, keysOf(t, b.first))
	_, keep, err := guard.Open(tools.Request{OperationID: operation, Body: body})
	if err != nil {
		t.Fatal(err)
	}
	o := keep(tools.Outcome{
		Kind: tools.Succeeded, RemoteID: "ch_4000056655665556", Detail: "card 4000056655665556 charged, tok_secret",
		OwnDetail: "card 4000056655665556 charged, tok_secret",
		Result:    json.RawMessage(`{"token":"tok_secret","iban":"DE8937","card":4000056655665556,"n":12345678901234567890123,"note":"is tok_secret"}`),
		Answer:    json.RawMessage(`{"body":"{\"token\":\"tok_secret\"}"}`),
	})
	for _, secret := range []string{"4000056655665556", "tok_secret", "DE8937"} {
		for _, kept := range []string{o.RemoteID, o.Detail, o.OwnDetail, string(o.Result), string(o.Answer)} {
			if strings.Contains(kept, secret) && !strings.Contains(kept, "is tok_secret") {
				t.Errorf("%s is in %s", secret, kept)
			}
		}
	}
	if !strings.Contains(string(o.Result), `"n":12345678901234567890123`) || !json.Valid(o.Result) {
		t.Errorf("the rest of the result was changed: %s", o.Result)
	}
}

func TestRestoreReplacesMasksWithStoredValues(t *testing.T) {
	t.Parallel()
	b := setup(t)
	body, digest, _ := b.seal(b.first, request, nil)
	shown := datapolicy.Mask(body)
	if strings.Contains(string(shown), "box") {
		t.Errorf("shown as %s", shown)
	}
	back, err := datapolicy.Restore(body, shown)
	if _, same, _ := protocol.DigestRequest(back); err != nil || same != digest {
		t.Errorf("restored as %s, %v", back, err)
	}
	moved := json.RawMessage(`{"amount":{"$masked":"encrypt"}}`)
	if _, err := datapolicy.Restore(body, moved); !errors.Is(err, protocol.ErrInvalid) {
		t.Errorf("a mask where nothing was masked: %v", err)
	}
}

func TestSealPlanEncryptsInlineAndReferencedValues(t *testing.T) {
	t.Parallel()
	b := setup(t)
	sealer := datapolicy.NewRequests(keysOf(t, b.first), map[string]*datapolicy.Policy{"pay": b.policy})
	for name, input := range map[string]string{
		"written in place":   `{"steps":[{"tool":"pay","request":{"card":{"number":"4000056655665556"}}}]}`,
		"a reference":        `{"c":"4000056655665556","steps":[{"tool":"pay","request":{"card":{"number":{"$ref":"input#/c"}}}}]}`,
		"a reference above":  `{"c":{"number":"4000056655665556"},"steps":[{"tool":"pay","request":{"card":{"$ref":"input#/c"}}},{"tool":"pay","request":{"card":{"$ref":"input#/c"}}}]}`,
		"the whole request":  `{"r":{"card":{"number":"4000056655665556"}},"steps":[{"tool":"pay","request":{"$ref":"input#/r"}}]}`,
		"in a compensation":  `{"steps":[{"tool":"x","request":{},"compensate":{"tool":"pay","request":{"card":{"number":"4000056655665556"}}}}]}`,
		"only from a result": `{"steps":[{"tool":"pay","request":{"card":{"number":{"$ref":"steps.a#/c"}}}}]}`,
	} {
		sealed, err := sealer.SealPlan("t", "acme", json.RawMessage(input))
		if err != nil || strings.Contains(string(sealed), "056655665556") || protocol.HoldsSealed(sealed) == (name == "only from a result") {
			t.Errorf("%s: %s, %v", name, sealed, err)
		}
	}
}

func TestKeysetIsDecryptedByKMSThatMatchesURI(t *testing.T) {
	t.Parallel()
	b := setup(t)
	h, err := keyset.NewHandle(aead.AES256GCMKeyTemplate())
	if err != nil {
		t.Fatal(err)
	}
	local, err := aead.New(h)
	if err != nil {
		t.Fatal(err)
	}
	open, err := insecurecleartextkeyset.Read(keyset.NewJSONReader(strings.NewReader(string(b.first.Open))))
	if err != nil {
		t.Fatal(err)
	}
	var encrypted strings.Builder
	if err := open.Write(keyset.NewJSONWriter(&encrypted), local); err != nil {
		t.Fatal(err)
	}
	source := datapolicy.Source{Seal: string(b.first.Seal), Digest: string(b.first.Digest), Open: encrypted.String(), KMSURI: "test-kms://one"}
	if _, err := datapolicy.NewKeys(t.Context(), source); err == nil || !strings.Contains(err.Error(), "data.kms_uri") {
		t.Errorf("without a client: %v", err)
	}
	source.KMS = []datapolicy.KMS{{Prefix: "test-kms://", Key: func(context.Context, string) (tink.AEADWithContext, error) {
		return inContext{local}, nil
	}}}
	if keys, err := datapolicy.NewKeys(t.Context(), source); err != nil || !keys.Opens() {
		t.Errorf("with a client: %v", err)
	}
	source.KMSURI = ""
	if _, err := datapolicy.NewKeys(t.Context(), source); err == nil || !strings.Contains(err.Error(), "data.open_keyset") {
		t.Errorf("an encrypted keyset without a URI: %v", err)
	}
}

type inContext struct{ tink.AEAD }

func (a inContext) EncryptWithContext(_ context.Context, plain, data []byte) ([]byte, error) {
	return a.Encrypt(plain, data)
}

func (a inContext) DecryptWithContext(_ context.Context, sealed, data []byte) ([]byte, error) {
	return a.Decrypt(sealed, data)
}

func TestGuardSealsLargeResultButNotOversizedMarker(t *testing.T) {
	t.Parallel()
	policy := &datapolicy.Policy{Result: map[string]datapolicy.Action{"": datapolicy.ActionEncrypt}}
	guard := datapolicy.NewGuard(policy, keysOf(t, setup(t).first))
	keep := func(result string) json.RawMessage {
		return guard.Keep(operation, tools.Outcome{Kind: tools.Succeeded, Result: json.RawMessage(result)}).Result
	}
	large := []byte("[")
	for i := 0; len(large) < 4<<20; i++ {
		large = fmt.Appendf(large, `{"id":"%011d"},`, i)
	}
	if _, ok := protocol.ParseSealed(keep(string(large) + "0]")); !ok {
		t.Error("a 4 MiB result was not sealed")
	}
	const marker = `{"limit":10,"oversized":true}`
	if got := keep(marker); string(got) != marker {
		t.Errorf("the marker became %s", got)
	}
}

func TestKeysetsAcceptBOM(t *testing.T) {
	t.Parallel()
	k := setup(t).first
	for _, text := range []*[]byte{&k.Seal, &k.Open, &k.Digest} {
		*text = append([]byte("\uFEFF"), *text...)
	}
	if !keysOf(t, k).Opens() {
		t.Error("the keys cannot decrypt")
	}
	if _, err := datapolicy.Rotate(k.Open); err != nil {
		t.Error(err)
	}
}

func TestPolicyOfAPatternEncryptsItsTools(t *testing.T) {
	t.Parallel()
	b := setup(t)
	sealer := datapolicy.NewRequests(keysOf(t, b.first), map[string]*datapolicy.Policy{"pay.*": b.policy, "pay.own": b.policy})
	sealer.SetCapabilities("pay.*", tools.Capabilities{OnceWithinMS: 1000})
	sealer.SetCapabilities("pay.own", tools.Capabilities{})
	for tool, intents := range map[string]int{"pay.any": 1, "pay.own": 0} {
		sealed, how, err := sealer.Seal(tool, string(operation), "acme", json.RawMessage(request), nil, false)
		if err != nil || !protocol.HoldsSealed(sealed) || len(how.Intent) != intents {
			t.Errorf("%s: %s, %+v, %v", tool, sealed, how, err)
		}
	}
	plan, err := sealer.SealPlan("task", "acme", json.RawMessage(`{"steps":[{"tool":"pay.any","request":`+request+`}]}`))
	if err != nil || !protocol.HoldsSealed(plan) {
		t.Errorf("%s, %v", plan, err)
	}
}
