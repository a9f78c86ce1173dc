package listing

import (
	"regexp"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/tools/paging"
)

// The values of Next.Count.
const (
	CountPages = "pages"
	CountItems = "items"
)

// Reader reads lists according to a validated Config.
type Reader struct {
	cfg     paging.Config
	pattern *regexp.Regexp
}

// New validates cfg and reports each error with its key. Set elsewhere if the adapter's own
// settings locate the next page.
func New(cfg paging.Config, elsewhere bool, refuse func(key, format string, args ...any)) *Reader {
	r := &Reader{cfg: cfg}
	for _, p := range []struct{ key, pointer string }{
		{"items", cfg.Items},
		{"operation_id", cfg.OperationID},
		{"remote_id", cfg.RemoteID},
		{"at", cfg.At},
		{"intent", cfg.Intent},
		{"next.token", cfg.Next.Token},
		{"next.last", cfg.Next.Last},
		{"next.more", cfg.Next.More},
	} {
		if err := protocol.ValidatePointer(p.pointer); err != nil {
			refuse(p.key, "%w", err)
		}
	}
	if cfg.OperationID == "" {
		refuse("operation_id", "is missing: set the JSON Pointer to an entry's operation ID")
	}
	if cfg.Intent != "" && cfg.At == "" {
		refuse("intent", "requires list.at, from which the window of once_within counts")
	}
	if cfg.Kept < 0 {
		refuse("kept", "must not be below zero")
	}
	if cfg.Pattern != "" {
		var err error
		if r.pattern, err = regexp.Compile(cfg.Pattern); err != nil {
			refuse("pattern", "%w", err)
		} else if r.pattern.NumSubexp() != 1 {
			refuse("pattern", "must have one group, around the operation id, and has %d", r.pattern.NumSubexp())
		}
	}
	r.checkNext(elsewhere, refuse)
	return r
}

func (r *Reader) checkNext(elsewhere bool, refuse func(key, format string, args ...any)) {
	next, ways := r.cfg.Next, 0
	for _, set := range []bool{r.cfg.Whole, elsewhere, next.Token != "", next.Last != "", next.Count != ""} {
		if set {
			ways++
		}
	}
	switch {
	case ways == 0:
		refuse("next", "is missing: set the next page's location, or whole: true if one response lists everything; effects on unread pages would count as absent")
	case ways > 1:
		refuse("next", "has more than one source for the next page")
	case next.More != "" && next.Last == "":
		refuse("next.more", "belongs to last")
	case next.Count != "" && next.Count != CountPages && next.Count != CountItems:
		refuse("next.count", "%q is not %s or %s", next.Count, CountPages, CountItems)
	}
}

// Asks reports whether requests must carry a page token.
func (r *Reader) Asks() bool { return r.cfg.Next != paging.Next{} }

// Addressed reports whether a page token may be a URL.
func (r *Reader) Addressed() bool { return r.cfg.Next.Token != "" }
