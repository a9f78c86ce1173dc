package protocol_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
)

func FuzzIndexAgreesWithLookup(f *testing.F) {
	for _, pointer := range []string{"", "a", "/a/1/b~1c", "/a/01", "/a/2", "/a/-1", "/a/0/x", "/twice", "/none", "/\ufffd"} {
		f.Add([]byte(` {"a": ["s", {"b/c": 2}], "twice": 1, "twice": 2, "\ud800": 3}`), pointer)
	}
	f.Add([]byte(`[1`), "/0")
	f.Fuzz(func(t *testing.T, doc []byte, pointer string) {
		want, wantErr := protocol.Lookup(doc, pointer)
		index := protocol.NewIndex(doc)
		for range 2 {
			if got, err := index.Lookup(pointer); !bytes.Equal(got, want) || fmt.Sprint(err) != fmt.Sprint(wantErr) {
				t.Fatalf("got %s, %v; want %s, %v", got, err, want, wantErr)
			}
		}
	})
}

func TestIndexScansAContainerOnce(t *testing.T) {
	t.Parallel()
	doc := []byte(`{"a":1,"b":2}`)
	index := protocol.NewIndex(doc)
	if _, err := index.Lookup("/a"); err != nil {
		t.Fatal(err)
	}
	doc[bytes.IndexByte(doc, 'b')] = 'c' // only a second scan would notice
	if got, err := index.Lookup("/b"); string(got) != "2" {
		t.Errorf("got %s, %v", got, err)
	}
}
