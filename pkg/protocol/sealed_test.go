package protocol_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
)

func TestDigestExcludesOnlyTheCiphertextOfASealedValue(t *testing.T) {
	t.Parallel()
	sealed := func(box, purpose, mac string) string {
		s, err := protocol.NewSealed(box, purpose, mac)
		if err != nil {
			t.Fatal(err)
		}
		return string(s.Encode())
	}
	mac := "7." + strings.Repeat("ab", 32)
	digest := func(doc string) string {
		_, d, err := protocol.DigestRequest([]byte(doc))
		if err != nil {
			t.Fatal(err)
		}
		return d
	}
	one := digest(`{"a":` + sealed("AAAA", "op#/a", mac) + `,"b":1}`)
	for name, c := range map[string]struct {
		doc  string
		same bool
	}{
		"another box":           {`{"b":1,"a": ` + sealed("BBBB", "op#/a", mac) + `}`, true},
		"another commitment":    {`{"a":` + sealed("AAAA", "op#/a", "8."+strings.Repeat("ab", 32)) + `,"b":1}`, false},
		"another purpose":       {`{"a":` + sealed("AAAA", "op#/c", mac) + `,"b":1}`, false},
		"another value beside":  {`{"a":` + sealed("AAAA", "op#/a", mac) + `,"b":2}`, false},
		"the text of one":       {`{"a":` + string(must(json.Marshal(sealed("AAAA", "op#/a", mac)))) + `,"b":1}`, false},
		"without a box at all":  {`{"a":{"$sealed":{"for":"op#/a","mac":"` + mac + `","v":1}},"b":1}`, true},
		"one with another name": {`{"a":{"$sealed":{"box":"AAAA","for":"op#/a","mac":"` + mac + `","v":1,"x":1}},"b":1}`, false},
	} {
		if got := digest(c.doc) == one; got != c.same {
			t.Errorf("%s: the same digest is %t", name, got)
		}
	}
	if _, ok := protocol.ParseSealed([]byte(`{"$sealed":{"for":"op#/a","mac":"` + mac + `","v":1}}`)); ok {
		t.Error("one without a box is taken for a sealed value")
	}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func TestReplacePreservesAllOtherBytes(t *testing.T) {
	t.Parallel()
	doc := []byte(` {"a~/b": [1e99999, {"x" : "\ud800"}], "n": 1.0, "n": 2 } `)
	got, err := protocol.Replace(doc, "/a~0~1b/1/x", func(v json.RawMessage) (json.RawMessage, error) {
		return json.RawMessage("<" + string(v) + ">"), nil
	})
	if want := ` {"a~/b": [1e99999, {"x" : <"\ud800">}], "n": 1.0, "n": 2 } `; err != nil || string(got) != want {
		t.Errorf("got %s, %v", got, err)
	}
	var places []string
	if _, err := protocol.ReplaceEach(doc, func(pointer string, _ json.RawMessage) (json.RawMessage, error) {
		places = append(places, pointer)
		return nil, nil
	}); err != nil || strings.Join(places, " ") != " /a~0~1b /a~0~1b/0 /a~0~1b/1 /a~0~1b/1/x /n /n" {
		t.Errorf("places %q, %v", places, err)
	}
}
