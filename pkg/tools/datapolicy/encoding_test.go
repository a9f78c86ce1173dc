package datapolicy_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

func TestGuardSendsAndMasksALongEncryptedNumberWithItsDigits(t *testing.T) {
	t.Parallel()
	b := setup(t)
	const digits = "1234567890123456789012"
	body, _, _ := b.seal(b.first, `{"card":{"number":1.234567890123456789012e+21}}`, nil)
	req, keep, err := datapolicy.NewGuard(b.policy, keysOf(t, b.first)).Open(tools.Request{
		OperationID: operation, Body: body, Encoding: protocol.RequestEncoding{PlainIntegers: true},
	})
	if err != nil || string(req.Body) != `{"card":{"number":`+digits+`}}` {
		t.Fatalf("got %s, %v", req.Body, err)
	}
	if kept := keep(tools.Outcome{Kind: tools.Unknown, Detail: "bad card " + digits}); strings.Contains(kept.Detail, digits) {
		t.Errorf("the number is kept: %s", kept.Detail)
	}
}

func TestGuardKeepsAQuotedResponseOutOfTheDetail(t *testing.T) {
	t.Parallel()
	b := setup(t)
	guard := datapolicy.NewGuard(b.policy, keysOf(t, b.first))
	for want, o := range map[string]tools.Outcome{
		"the query failed: see ***":      {Detail: `the query failed: see {"token":"Z9Q7"}`},
		"the tool reports an error: ***": {Detail: "the tool reports an error: token Z9Q7", ErrorText: "token\nZ9Q7"},
		"not sent: connection refused":   {Detail: "not sent: connection refused"},
	} {
		if got := guard.Keep(operation, o).Detail; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
