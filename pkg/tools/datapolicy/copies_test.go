package datapolicy_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

func TestCopiesRedactsManyValues(t *testing.T) {
	t.Parallel()
	values := []string{"Ann & Bob", `say "hi"`, "123", "12", "abcdef", "abcdefgh", "ghijkl", "/hooks/T1?v=2"}
	for i := range 1000 {
		values = append(values, fmt.Sprintf("account-%04d", i))
	}
	doc, _ := json.Marshal(values)
	var copies datapolicy.Copies
	copies.Learn(doc, "")
	for text, want := range map[string]string{
		"to account-0000, account-0999": "to ***, ***",
		"Post /hooks/T1?v=***: EOF":     "Post ***: EOF",
		"account-1000":                  "account-1000",
		"?name=Ann+%26+Bob&x":           "?name=***&x",
		`{"a":"say \"hi\""}`:            `{"a":"***"}`,
		"/Ann%20&%20Bob/":               "/***/",
		`"say \\u0022hi\\u0022"`:        `"***"`,
		"abcdefghijkl!":                 "***!",
		"123":                           "***",
		"1234":                          "1234",
		"12":                            "12",
	} {
		quoted, _ := json.Marshal(text)
		var got string
		if err := json.Unmarshal(copies.Cut(quoted), &got); err != nil || got != want {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
	if got := string(copies.Cut(json.RawMessage(`{"n":123,"m":7}`))); !strings.Contains(got, `"n":"***"`) || !strings.Contains(got, `"m":7`) {
		t.Errorf("numbers: %s", got)
	}
}
