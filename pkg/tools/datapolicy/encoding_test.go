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
	if kept := keep(tools.Outcome{Kind: tools.Unknown, Detail: "bad card " + digits, OwnDetail: "bad card " + digits}); strings.Contains(kept.Detail, digits) {
		t.Errorf("the number is kept: %s", kept.Detail)
	}
}

func TestGuardKeepsAQuotedResponseOutOfTheDetail(t *testing.T) {
	t.Parallel()
	b := setup(t)
	guard := datapolicy.NewGuard(b.policy, keysOf(t, b.first))
	const withheld = "withheld by the data policy"
	for name, tc := range map[string]struct {
		outcome tools.Outcome
		want    string
	}{
		"document":   {tools.Outcome{Detail: `the query failed: see {"token":"Z9Q7"}`}, withheld},
		"error text": {tools.Outcome{Detail: "the tool reports an error: token Z9Q7", ErrorText: "token\nZ9Q7"}, withheld},
		"prose":      {tools.Outcome{Detail: "token Z9Q7 has expired"}, withheld},
		"own words":  {tools.Outcome{Detail: "Z9Q7", OwnDetail: "not sent: no ${key}"}, "not sent: no ${key}"},
		"no detail":  {tools.Outcome{}, ""},
	} {
		if got := guard.Keep(operation, tc.outcome).Detail; got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}
