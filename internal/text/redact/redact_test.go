package redact_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf16"

	"github.com/leasehold/leasehold/internal/text/redact"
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

// searchEach is the plain definition of what Values finds.
func searchEach(text string, values []string) (found []redact.Span) {
	for _, value := range values {
		for _, part := range redact.Spellings(value) {
			for i := 0; part != "" && i < len(text); i++ {
				if strings.HasPrefix(text[i:], part) {
					found = append(found, redact.Span{From: i, To: i + len(part)})
					i += len(part) - 1
				}
			}
		}
	}
	return found
}

func TestValuesMatchesASearchForEachValue(t *testing.T) {
	t.Parallel()
	r := rand.New(rand.NewPCG(3, 4))
	// With few letters, values overlap, repeat and share prefixes.
	letters := []string{"a", "b", " ", "+", "%", `\`, "ü", "\xff", "%61", "😀"}
	for range 2000 {
		alphabet := letters[:1+r.IntN(len(letters))]
		shortest := r.IntN(8)
		values := make([]string, 1+r.IntN(70))
		for i := range values {
			for range shortest + r.IntN(8) {
				values[i] += alphabet[r.IntN(len(alphabet))]
			}
		}
		text := ""
		for range r.IntN(6) {
			piece := values[r.IntN(len(values))]
			for range r.IntN(4) {
				piece = escape(r, piece)
			}
			text += piece[min(r.IntN(2), len(piece)):]
		}
		want := redact.Replace(text, "*", func(decoded string) []redact.Span { return searchEach(decoded, values) })
		if got := redact.Values(text, "*", values); got != want {
			t.Fatalf("%q in %q: got %q, want %q", values, text, got, want)
		}
	}
}
