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
