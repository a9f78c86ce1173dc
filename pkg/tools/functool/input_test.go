package functool_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
)

func identity[T any](_ context.Context, in T) (T, error) { return in, nil }

func signatureOf[T any](request string) string {
	input, _ := functool.New("tool", functool.Options{}, identity[T]).Config().(engine.InputType)
	signature, _ := input.Signature([]byte(request))
	return signature
}

// Stored requests carry their signature, so the same type must keep it under a newer Go.
func TestSignatureIsThatOfEarlierReleases(t *testing.T) {
	t.Parallel()
	if got, want := signatureOf[struct{ Note json.RawMessage }](`{}`), "133d2714c2de464e"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestOnlyARequestOfAnotherSignatureWaits(t *testing.T) {
	t.Parallel()
	type tree struct {
		Cents int32
		Parts []tree
	}
	type wider struct {
		Cents int64
		Parts []wider
	}
	const large = `{"Parts": [{"Cents": 5000000000}]}`
	s := newSender(t, identity[tree])
	for name, c := range map[string]struct {
		signature string
		attempt   int
		want      tools.Kind
	}{
		"another release":       {signatureOf[wider](large), 1, tools.NotExecuted},
		"its resend":            {signatureOf[wider](large), 2, tools.NotExecuted},
		"the same release":      {signatureOf[tree](`{}`), 1, tools.Rejected},
		"the mistake of a plan": {signatureOf[struct{ Cents int }](large), 1, tools.Rejected},
	} {
		v := s.send(tools.Request{Body: []byte(large), Signature: c.signature, Attempt: c.attempt})
		if v.Kind != c.want || v.RequestScoped != (c.want == tools.NotExecuted) {
			t.Errorf("%s: got %+v, want %s", name, v, c.want)
		}
	}
}

func TestEncryptedValueFitsAnyType(t *testing.T) {
	t.Parallel()
	sealed := `{"$sealed":{"box":"AAAA","for":"op#/a","mac":"7.` + strings.Repeat("ab", 32) + `","v":1}}`
	if signatureOf[struct{ Cards []string }](`{"Cards": [`+sealed+`]}`) == "" {
		t.Error("the request got no signature")
	}
}

func TestLostFieldOfAResultIsLogged(t *testing.T) {
	t.Parallel()
	type receipt struct{ id string }
	s := newSender(t, func(context.Context, int) (receipt, error) { return receipt{"7"}, nil })
	s.call("1")
	if !strings.Contains(s.log.String(), "field=id") {
		t.Errorf("the log is %q", &s.log)
	}
}

func TestUndoDropsANewFieldOfItsResultButNoRenamedOne(t *testing.T) {
	t.Parallel()
	s := newSender(t, identity[struct{ Parts []struct{ ID string } }])
	for result, want := range map[string]tools.Kind{
		`{"Parts": [{"ID": "a", "Fee": 1}], "Fee": 1}`: tools.Succeeded,
		`{"Parts": [{"Payment": "a"}]}`:                tools.NotExecuted,
		`{"Parts": [{"ID": 1}]}`:                       tools.NotExecuted,
	} {
		if v := s.send(tools.Request{Body: []byte(result), Signature: engine.ResultSignature}); v.Kind != want {
			t.Errorf("%s: got %s, want %s", result, v.Kind, want)
		}
	}
}
