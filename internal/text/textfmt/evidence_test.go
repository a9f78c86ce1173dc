package textfmt_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/text/textfmt"
)

func TestDescriptionHasTheStatusAndTheStartOfTheBody(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ doc, want string }{
		"HTTP":          {`{"detail":"HTTP 503","answer":{"status":503,"body":"back\n soon","url":"u"}}`, "HTTP 503; response: back soon"},
		"no detail":     {`{"answer":{"status":307}}`, "status 307"},
		"command":       {`{"detail":"exit status 3","answer":{"stderr":"disk full"}}`, "exit status 3; response: disk full"},
		"quoted error":  {`{"detail":"not sent: refused","answer":{"error":"refused"}}`, "not sent: refused"},
		"error text":    {`{"detail":"an error","error_text":"no match"}`, "an error; response: no match"},
		"query":         {`{"reason":"r","asked":"unknown","answer":{"detail":"HTTP 500"}}`, "HTTP 500"},
		"only a reason": {`{"reason":"r"}`, ""},
		"encrypted":     {`{"detail":"HTTP 503","answer":{"body":{"$sealed":{"box":"b"}},"status":503}}`, "HTTP 503"},
		"masked whole":  {`{"$masked":"omit-from-logs"}`, "(hidden)"},
		"controls":      {`{"detail":"a\u202e","answer":{"body":"\u001b[2J"}}`, `a\u202e; response: \u001b[2J`},
		"long":          {`{"answer":{"body":"` + strings.Repeat("é", 500) + `"}}`, strings.Repeat("é", 199) + "…"},
	} {
		if got := textfmt.DescribeEvidence([]byte(c.doc)); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
