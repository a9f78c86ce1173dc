package redact_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/leasehold/leasehold/pkg/internal/redact"
)

// escape encodes what it must and a random choice of the other characters, in either case.
func escape(r *rand.Rand, text string) string {
	var b strings.Builder
	asURL, verb := r.IntN(2) == 0, []string{"x", "X"}[r.IntN(2)]
	for _, c := range text {
		switch {
		case !strings.ContainsRune(`%\"`, c) && r.IntN(2) == 0:
			b.WriteRune(c)
		case asURL:
			for _, unit := range []byte(string(c)) {
				fmt.Fprintf(&b, "%%%02"+verb, unit)
			}
		case strings.ContainsRune(`/\"`, c):
			b.WriteString(`\` + string(c))
		default:
			for _, unit := range utf16.Encode([]rune{c}) {
				fmt.Fprintf(&b, `\u%04`+verb, unit)
			}
		}
	}
	return b.String()
}

func TestValuesReplacesExactlyTheCopyUnderAnyEscaping(t *testing.T) {
	t.Parallel()
	const around = `\n \ud83d %41 100% \q %s, ü %s \u00 %4 \`
	r := rand.New(rand.NewPCG(1, 2))
	for _, value := range []string{"Müller 😀", `a/b+c="d"`, `50%25 \n off`} {
		for i := range 400 {
			echoed := value
			for range i % 4 {
				echoed = escape(r, echoed)
			}
			got := redact.Values(strings.ReplaceAll(around, "%s", echoed), "***", []string{value, ""})
			if want := strings.ReplaceAll(around, "%s", "***"); got != want {
				t.Fatalf("%s as %s: got %s", value, echoed, got)
			}
		}
	}
}
