package redact

import (
	"math/bits"
	"strings"
)

const (
	// With up to fewParts search strings, a separate search for each is faster than one pass for all.
	fewParts = 4
	// keyBytes is the length of the prefix by which a part is indexed.
	keyBytes = 4
	// bucketsPerPart leaves most buckets empty, so that most positions of a text cost one lookup.
	bucketsPerPart = 64
)

// finder searches a text for many strings, called parts, in one pass. It is cheap enough to build for each text.
type finder struct {
	// separate has the parts that each take a pass of their own.
	separate []string
	// buckets and indexedPart.next are positions in indexed. Position 0 is unused, and ends a chain.
	buckets []int32
	indexed []indexedPart
}

type indexedPart struct {
	text string
	next int32
}

func newFinder(parts []string) finder {
	if len(parts) <= fewParts {
		return finder{separate: parts}
	}
	f := finder{buckets: make([]int32, bucketsPerPart*len(parts)), indexed: make([]indexedPart, 1, 1+len(parts))}
	for _, part := range parts {
		if len(part) < keyBytes {
			f.separate = append(f.separate, part)
			continue
		}
		first := &f.buckets[bucketOf(part, len(f.buckets))]
		f.indexed = append(f.indexed, indexedPart{part, *first})
		*first = int32(len(f.indexed) - 1)
	}
	return f
}

// bucketOf maps the first keyBytes of text to one of n buckets, by Fibonacci hashing.
func bucketOf(text string, n int) uint32 {
	key := uint32(text[3])<<24 | uint32(text[2])<<16 | uint32(text[1])<<8 | uint32(text[0])
	bucket, _ := bits.Mul32(key*0x9e3779b1, uint32(n))
	return bucket
}

func (f finder) find(text string) (found []Span) {
	for _, part := range f.separate {
		found = append(found, occurrences(text, part)...)
	}
	if f.buckets == nil {
		return found
	}
	// As in occurrences, the copies of one part do not overlap.
	ends := make([]int, len(f.indexed))
	for i := range len(text) - keyBytes + 1 {
		for p := f.buckets[bucketOf(text[i:i+keyBytes], len(f.buckets))]; p != 0; p = f.indexed[p].next {
			if part := f.indexed[p].text; part[0] == text[i] && i >= ends[p] && strings.HasPrefix(text[i:], part) {
				ends[p] = i + len(part)
				found = append(found, Span{i, ends[p]})
			}
		}
	}
	return found
}

func occurrences(text, part string) (found []Span) {
	for end := 0; part != ""; {
		i := strings.Index(text[end:], part)
		if i < 0 {
			break
		}
		end += i + len(part)
		found = append(found, Span{end - len(part), end})
	}
	return found
}
