package schemas_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/tool/schemas"
)

func TestRequestIsCheckedAroundUnknownValuesAndNeverQuoted(t *testing.T) {
	t.Parallel()
	schema, err := schemas.Compile([]byte(`{"additionalProperties": false, "required": ["card"], "properties": {
		"card": {"type": "string", "pattern": "^5"}, "pin": {"maximum": 9}, "kind": {"enum": ["a"]},
		"to": {"oneOf": [{"type": "string"}, {"type": "object", "properties": {"iban": {"type": "string"}}}]}}}`))
	if err != nil {
		t.Fatal(err)
	}
	sealed := `{"$sealed":{"v":1,"box":"a","for":"a","mac":"1.` + strings.Repeat("a", 32) + `"}}`
	for _, tc := range []struct {
		request string
		draft   bool
		want    string
	}{
		{`{"card":"5"}`, false, "<nil>"},
		{`{}`, false, "missing property 'card'"},
		{`{"card":"424"}`, false, "at '/card': fails the rule pattern"},
		{`{"card":"5","pin":424,"kind":"424"}`, false, "at '/pin': fails the rule maximum"},
		{`{"card":SEALED,"to":{"iban":SEALED}}`, false, "<nil>"},
		{`{"card":SEALED,"to":{"iban":424}}`, false, "at '/to/iban'"},
		{`{"card":SEALED,"amount":424}`, false, "'amount' not allowed"},
		{`{"card":{"$masked":"x"}}`, true, "<nil>"},
		{`{"card":{"$masked":"x"}}`, false, "at '/card'"},
	} {
		got := fmt.Sprint(schemas.CheckRequest(schema, []byte(strings.ReplaceAll(tc.request, "SEALED", sealed)), tc.draft))
		if !strings.Contains(got, tc.want) || strings.Contains(got, "424") {
			t.Errorf("%s: %s, want %s", tc.request, got, tc.want)
		}
	}
}
