package api

import (
	"encoding/base64"
	"strconv"
	"strings"
	"time"

	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/pkg/store"
)

// Cursors are opaque to clients. The first letter is their version.
const cursorVersion = "1"

func encodeNumber(n int64) string {
	if n == 0 {
		return ""
	}
	return cursorVersion + base64.RawURLEncoding.EncodeToString([]byte(strconv.FormatInt(n, 10)))
}

func decodeNumber(text string) (int64, error) {
	if text == "" {
		return 0, nil
	}
	raw, ok := strings.CutPrefix(text, cursorVersion)
	b, err := base64.RawURLEncoding.DecodeString(raw)
	n, bad := strconv.ParseInt(string(b), 10, 64)
	if !ok || err != nil || bad != nil || n <= 0 {
		return 0, control.ErrCursor
	}
	return n, nil
}

// list is one page of a list.
type list[T any] struct {
	Items []T `json:"items"`
	// Next is the cursor of the next page, or empty on the last page.
	Next string `json:"next,omitempty" doc:"cursor of the next page; absent on the last page"`
	// Partial reports that the page ended at the scan limit.
	Partial bool `json:"partial,omitempty" doc:"the scan limit was reached; later pages may have more matches"`
}

// filled replaces a nil slice with an empty one, which JSON encodes as [].
func filled[T any](items []T) []T {
	if items == nil {
		return []T{}
	}
	return items
}

// Paging holds the pagination parameters of every list.
type Paging struct {
	Cursor string `query:"cursor" doc:"the previous page's next; omit for the first page"`
	Limit  int    `query:"limit" minimum:"1" maximum:"1000" default:"50" doc:"rows per page; some lists give at most 200"`
}

// Earlier filters a list by creation time.
type Earlier struct {
	Before time.Time `query:"before" doc:"created before this time"`
}

func (p Paging) page(before time.Time) (store.Page, error) {
	return control.ParsePage(p.Limit, before, p.Cursor)
}

func paged[T any](p control.Page[T], err error) (*body[list[T]], error) {
	return answer(list[T]{filled(p.Items), store.FormatCursor(p.Next), p.Partial}, err)
}

// whole returns a list that has a single page.
func whole[T any](items []T, err error) (*body[list[T]], error) {
	return answer(list[T]{Items: filled(items)}, err)
}
