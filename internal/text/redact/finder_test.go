package redact

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"
)

func tokens(prefix string, n int) (values []string) {
	for i := range n {
		values = append(values, fmt.Sprintf("%s%x", prefix, sha256.Sum256([]byte{byte(i)})))
	}
	return values
}

func rows(size int) string {
	var b strings.Builder
	for i := 0; b.Len() < size; i++ {
		fmt.Fprintf(&b, `{"id":%d,"note":"delivered\nleft at the gate","url":"https://example.com/files/order%%20%d"},`, i, 7*i)
	}
	return b.String()
}

func TestManyTokensTakeUnderOneComparisonForEachByte(t *testing.T) {
	t.Parallel()
	text := rows(1 << 16)
	for _, prefix := range []string{"", "eyJhbGciOiJSUzI1NiJ9."} {
		f := newFinder(tokens(prefix, 64))
		if len(f.separate) > 0 {
			t.Fatalf("%d tokens take a pass of their own", len(f.separate))
		}
		comparisons := 0
		for i := range len(text) - keyBytes {
			for p := f.buckets[bucketOf(text[i:], len(f.buckets))]; p != 0; p = f.indexed[p].next {
				comparisons++
			}
		}
		if comparisons > len(text) {
			t.Errorf("prefix %q: %d comparisons for %d bytes", prefix, comparisons, len(text))
		}
	}
}

func BenchmarkValues(b *testing.B) {
	text := rows(1 << 20)
	for _, n := range []int{1, 64} {
		values := tokens("eyJhbGciOiJSUzI1NiJ9.", n)
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			for b.Loop() {
				Values(text, "***", values)
			}
		})
	}
}
