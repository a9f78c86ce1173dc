package textfmt_test

import (
	"encoding/json"
	"testing"

	"github.com/leasehold/leasehold/internal/text/textfmt"
)

func TestEscapedTextShowsEachCharacterAndKeepsItsJSONValue(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"Zoë 李 שלום \u2714\ufe0f": "Zoë 李 שלום \u2714\ufe0f",
		"12\u202e34\u2069":        `12\u202e34\u2069`,
		"a\u200bb\ufeff\u3164":    `a\u200bb\ufeff\u3164`,
		"1\ufe0f\U000e0041":       `1\ufe0f\udb40\udc41`,
		"\t\n\x1b\u0085\u2028":    `\t\n\u001b\u0085\u2028`,
	} {
		got, decoded := textfmt.Escape(text, ""), ""
		if err := json.Unmarshal([]byte(`"`+got+`"`), &decoded); err != nil || got != want || decoded != text {
			t.Errorf("%+q: got %s, which decodes to %+q, %v", text, got, decoded, err)
		}
	}
}
