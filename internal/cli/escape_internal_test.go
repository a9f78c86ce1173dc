package cli

import (
	"strings"
	"testing"
)

func TestTSVQuotesOnlyFormulas(t *testing.T) {
	t.Parallel()
	for text, prefix := range map[string]string{"=1+1": "'", `"=A1"`: "'", "@SUM(A1)": "'", "+x|y": "'", "-5": "", "+4930": "", "@ann": "", `a\b=c`: ""} {
		if got := tsvCell(text); got != prefix+text {
			t.Errorf("%s: got %s", text, got)
		}
	}
}

func TestScreenKeepsOnlyItsOwnColors(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	err := (&screen{out: &out}).draw([]string{tint(true).bad("a\x1b[8mb\n")})
	if want := "\x1b[31m" + `a\u001b[8mb\n` + "\x1b[0m"; err != nil || !strings.Contains(out.String(), want) {
		t.Errorf("got %q, %v", out.String(), err)
	}
}
