package card_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools/card"
)

func TestSentenceShowsRequestValuesExceptMaskedOnes(t *testing.T) {
	t.Parallel()
	request := json.RawMessage(`{"amount":12345678901234567890,"to":"ann\n<b>","card":{"$masked":"omit-from-logs"},"list":[1],"nil":null,"long":"` + strings.Repeat("é", 100) + `"}`)
	for summary, want := range map[string]string{
		"":                                "",
		"charge ${request/amount}":        "charge 12345678901234567890",
		"to ${request/to}.":               "to ann <b>.",
		"from ${request/card}":            "from (hidden)",
		"from ${request/card/number}":     "from (hidden)",
		"for ${request/invoice}":          "for (none)",
		"for ${request/to/name/last}":     "for (none)",
		"${request/nil} ${request/list}":  "(none) …",
		"${request/long}":                 strings.Repeat("é", 80) + "…",
		"${request/amount} ${request/to}": "12345678901234567890 ann <b>",
	} {
		if got := (card.Card{Summary: summary}).Sentence(card.Subject{Request: request}); got != want {
			t.Errorf("%q: got %q, want %q", summary, got, want)
		}
	}
}

func TestLookupEscapesValues(t *testing.T) {
	t.Parallel()
	s := card.Subject{OperationID: "default/1/pay/1", RemoteID: "../x?y#z", Request: json.RawMessage(`{"to":"a&b=c","card":{"$masked":"encrypt"},"up":".."}`)}
	for template, want := range map[string]string{
		"":                                          "",
		"https://a.example/op/${operation_id}":      "https://a.example/op/default%2F1%2Fpay%2F1",
		"https://a.example/${remote_id}/x":          "https://a.example/..%2Fx%3Fy%23z/x",
		"https://a.example/?q=${request/to}&x=1":    "https://a.example/?q=a%26b%3Dc&x=1",
		"https://a.example/?q=${request/card}":      "",
		"https://a.example/${request/up}/admin":     "",
		"https://a.example/${request/not/there}/up": "",
	} {
		if got := (card.Card{LookupURL: template}).Lookup(s); got != want {
			t.Errorf("%q: got %q, want %q", template, got, want)
		}
	}
	s.RemoteID = ""
	if got := (card.Card{LookupURL: "https://a.example/${remote_id}"}).Lookup(s); got != "" {
		t.Errorf("of what nobody has named: %q", got)
	}
}
