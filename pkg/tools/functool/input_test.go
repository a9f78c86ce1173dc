package functool_test

import (
	"context"
	"encoding/json"
	"io/fs"
	"strings"
	"testing"

	commonpb "go.opentelemetry.io/proto/otlp/common/v1"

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

type receipt struct{ id string }

func TestToolWhoseResultLosesAFieldDoesNotStart(t *testing.T) {
	t.Parallel()
	for want, factory := range map[string]tools.Factory{
		"result: JSON drops the unexported field id": functool.New("tool", functool.Options{}, func(context.Context, int) ([]receipt, error) { return nil, nil }),
		"protojson": functool.New("tool", functool.Options{}, func(context.Context, int) (*commonpb.AnyValue, error) { return nil, nil }),
	} {
		if _, err := factory.Describe(nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
	if _, err := functool.New("tool", functool.Options{}, identity[*commonpb.EntityRef]).Describe(nil); err != nil {
		t.Errorf("a message without a oneof: %v", err)
	}
}

func TestResultThatLosesAFieldBehindAnInterfaceIsNoSuccess(t *testing.T) {
	t.Parallel()
	s := newSender(t, func(_ context.Context, id string) (any, error) { return receipt{id}, nil })
	if lost, whole := s.call(`"7"`), s.call(`""`); lost.Kind != tools.Unknown || whole.Kind != tools.Succeeded {
		t.Errorf("got %s and %s", lost.Kind, whole.Kind)
	}
}

func TestNullRequestIsNotReadAsZero(t *testing.T) {
	t.Parallel()
	if v := newSender(t, identity[struct{ Cents int }]).call("null"); v.Kind != tools.Rejected {
		t.Errorf("got %s", v.Kind)
	}
	if v := newSender(t, identity[struct{}]).call("null"); v.Kind != tools.Succeeded {
		t.Errorf("a tool without input: got %s", v.Kind)
	}
}

func TestNilPointerAsAnErrorIsUnknown(t *testing.T) {
	t.Parallel()
	s := newSender(t, func(context.Context, int) (int, error) { return 0, (*fs.PathError)(nil) })
	if v := s.call("1"); v.Kind != tools.Unknown {
		t.Errorf("got %s", v.Kind)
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
