package listing

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// Ahead is added to the current time to get the end of a list's range, so that clock skew omits no
// effects.
const Ahead = time.Hour

// maxPages stops a list that never ends.
const maxPages = 10_000

// Page is one response.
type Page struct {
	Doc json.RawMessage
	// Next is the next page's token if it is outside Doc, or nil.
	Next json.RawMessage
	// Judge, if set, completes or corrects the effect that an entry shows.
	Judge func(entry json.RawMessage, e *tools.Effect)
}

// Walk reads all pages and calls found for each entry with a Leasehold operation ID. fetch receives the page token, a
// JSON string or number. The first token is 1 if the list counts pages, 0 if it counts items, and otherwise nil. Walk
// returns found's error unchanged, and redacts remote IDs, results and other errors.
func (r *Reader) Walk(since time.Time, known *secret.Redactor, fetch func(token json.RawMessage) (Page, error), found func(tools.Effect) error) error {
	var stop error
	err := r.read(since, fetch, func(e tools.Effect) error {
		e.RemoteID = known.Text(e.RemoteID)
		if e.Result != "" {
			e.Result = string(known.JSON([]byte(e.Result)))
		}
		stop = found(e)
		return stop
	})
	if err == nil || stop != nil {
		return stop
	}
	return errors.New("list: " + known.Line(err.Error()))
}

func (r *Reader) read(since time.Time, fetch func(token json.RawMessage) (Page, error), found func(tools.Effect) error) error {
	if kept := time.Now().Add(-r.cfg.Kept); r.cfg.Kept > 0 && since.Before(kept) {
		return fmt.Errorf("the list goes back to %s only (list.kept is %s): list from a later date",
			kept.UTC().Format(time.RFC3339), r.cfg.Kept)
	}
	w := walk{Reader: r, seen: map[string]bool{}}
	token := w.first()
	for range maxPages {
		w.seen[string(token)] = true
		page, err := fetch(token)
		if err != nil {
			return err
		}
		items, err := r.items(page.Doc)
		if err != nil {
			return err
		}
		if err := w.entries(page, items, found); err != nil {
			return err
		}
		token, err = w.next(page, items)
		switch {
		case err != nil:
			return err
		case token == nil:
			return w.plausible()
		case w.seen[string(token)]:
			return fmt.Errorf("the page after %d entries is one that was read already (%s)", w.total, token)
		}
	}
	return fmt.Errorf("it has more than %d pages", maxPages)
}

// walk is the state of one Walk.
type walk struct {
	*Reader

	seen         map[string]bool // the tokens of the pages read so far
	pages, total int
	named        int // entries with a value at the operation ID's location
}

// plausible returns an error if no entry has an operation ID. Otherwise a typo in the pointer would
// hide every effect.
func (w *walk) plausible() error {
	if w.total > 0 && w.named == 0 {
		return fmt.Errorf("none of %d entries has anything at list.operation_id (%s)", w.total, w.cfg.OperationID)
	}
	return nil
}

func (w *walk) first() json.RawMessage {
	switch w.cfg.Next.Count {
	case CountPages:
		return json.RawMessage("1")
	case CountItems:
		return json.RawMessage("0")
	}
	return nil
}

func (r *Reader) items(doc json.RawMessage) ([]json.RawMessage, error) {
	value, err := protocol.Lookup(doc, r.cfg.Items)
	if err != nil {
		return nil, fmt.Errorf("a page has nothing at list.items (%s): %w", r.cfg.Items, err)
	}
	var items []json.RawMessage
	if err := json.Unmarshal(value, &items); err != nil || items == nil {
		return nil, fmt.Errorf("the value at list.items (%s) is not an array", r.cfg.Items)
	}
	return items, nil
}

func (w *walk) entries(page Page, items []json.RawMessage, found func(tools.Effect) error) error {
	w.pages++
	for _, item := range items {
		w.total++
		e, ours, err := w.effect(item)
		if err != nil {
			return fmt.Errorf("entry %d: %w", w.total, err)
		}
		if !ours {
			continue
		}
		if page.Judge != nil {
			page.Judge(item, &e)
		}
		if err := found(e); err != nil {
			return err
		}
	}
	return nil
}

// effect parses an entry. ours is false if it was created manually or for another ledger.
func (w *walk) effect(item json.RawMessage) (e tools.Effect, ours bool, err error) {
	text, ok := textAt(item, w.cfg.OperationID)
	if !ok {
		// An unreadable ID could be a Leasehold operation ID.
		_, err := verdict.Complete(item).Lookup(w.cfg.OperationID)
		return e, false, err
	}
	w.named++
	if w.pattern != nil {
		match := w.pattern.FindStringSubmatch(text)
		if match == nil {
			return e, false, nil
		}
		text = match[1]
	}
	e.OperationID = protocol.OperationID(text)
	if _, err := protocol.ParseOperationID(e.OperationID); err != nil {
		return e, false, nil //nolint:nilerr // not a Leasehold operation ID
	}
	if w.cfg.RemoteID != "" {
		e.RemoteID, _ = textAt(item, w.cfg.RemoteID)
	}
	if w.cfg.Intent != "" {
		intent, _ := protocol.Lookup(item, w.cfg.Intent) // an audit reports an effect without one
		e.Intent = string(intent)
	}
	if w.cfg.At != "" {
		if e.At, err = dateAt(item, w.cfg.At); err != nil {
			return e, true, err
		}
	}
	return e, true, nil
}

// next returns the next page's token, or nil after the last page.
func (w *walk) next(page Page, items []json.RawMessage) (json.RawMessage, error) {
	next := w.cfg.Next
	switch {
	case w.cfg.Whole:
		return nil, verdict.Search{Found: w.cfg.Items}.CheckComplete(verdict.Complete(page.Doc), len(items))
	case next.Token != "":
		return tokenAt(page.Doc, next.Token)
	case next.Last != "":
		return w.afterLast(page, items)
	case next.Count != "" && len(items) == 0:
		return nil, nil
	case next.Count == CountPages:
		return strconv.AppendInt(nil, int64(w.pages)+1, 10), nil
	case next.Count == CountItems:
		return strconv.AppendInt(nil, int64(w.total), 10), nil
	}
	return page.Next, nil
}

func (w *walk) afterLast(page Page, items []json.RawMessage) (json.RawMessage, error) {
	if w.cfg.Next.More != "" {
		said, err := protocol.Lookup(page.Doc, w.cfg.Next.More)
		switch {
		case err == nil && string(said) == "false":
			return nil, nil
		case err != nil || string(said) != "true":
			return nil, fmt.Errorf("a page does not say true or false at list.next.more (%s)", w.cfg.Next.More)
		case len(items) == 0:
			return nil, errors.New("an empty page says that there is more")
		}
	}
	if len(items) == 0 {
		return nil, nil
	}
	token, err := tokenAt(items[len(items)-1], w.cfg.Next.Last)
	if err == nil && token == nil {
		err = fmt.Errorf("the last entry of a page has nothing at list.next.last (%s)", w.cfg.Next.Last)
	}
	return token, err
}

// tokenAt returns the string or number at pointer; nil if there is nothing, null,
// false or "".
func tokenAt(doc json.RawMessage, pointer string) (json.RawMessage, error) {
	value, err := protocol.Lookup(doc, pointer)
	switch {
	case errors.Is(err, protocol.ErrNotFound):
		return nil, nil
	case err != nil:
		return nil, err
	}
	switch value[0] {
	case 'n', 'f':
		return nil, nil
	case '"':
		if string(value) == `""` {
			return nil, nil
		}
		return value, nil
	case '{', '[', 't':
		return nil, fmt.Errorf("the next page's token (%s) is not a string or number", pointer)
	}
	return value, nil
}

// Text returns the text of a JSON string or number.
func Text(token json.RawMessage) string {
	var s string
	if json.Unmarshal(token, &s) == nil {
		return s
	}
	return string(token)
}

func textAt(doc json.RawMessage, pointer string) (string, bool) {
	value, err := protocol.Lookup(doc, pointer)
	if err != nil || len(value) == 0 || bytes.ContainsAny(value[:1], "{[ntf") {
		return "", false
	}
	return Text(value), true
}

// Timestamps above this are in milliseconds. In seconds it would be the year 5138.
const inMilliseconds = 1e11

func dateAt(doc json.RawMessage, pointer string) (time.Time, error) {
	text, ok := textAt(doc, pointer)
	if !ok {
		return time.Time{}, nil
	}
	if at, err := time.Parse(time.RFC3339, text); err == nil {
		return at, nil
	}
	number, err := strconv.ParseFloat(text, 64)
	if err != nil || math.IsNaN(number) || math.Abs(number) > 1e15 {
		return time.Time{}, fmt.Errorf("the value at list.at (%s) is not a date: RFC 3339, or seconds or milliseconds since 1970", pointer)
	}
	if math.Abs(number) < inMilliseconds {
		number *= 1000
	}
	return time.UnixMilli(int64(number)).UTC(), nil
}
