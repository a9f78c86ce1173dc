package httptool

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// Owned is a condition that ties a query result to this operation. It is checked
// before the effect's rules. In a list, the one matching entry is the effect. A
// single object that does not match is a key conflict.
type Owned struct {
	// Set either Pointer or Header to select the value.
	Pointer string `yaml:"pointer"`
	Header  string `yaml:"header"`
	// Is requires an exact value and Contains a substring. Both are templates. The
	// default is ${operation_id}.
	Is       string `yaml:"is"`
	Contains string `yaml:"contains"`
}

type owner []owned

type owned struct {
	pointer, header string
	want            template
	within          bool
}

func (c *checker) owner(key string, list []Owned, allowed []string) owner {
	var out owner
	tells := false
	for i, o := range list {
		made := c.owned(fmt.Sprintf("%s[%d]", key, i), o, allowed)
		tells = tells || made.want.uses(exprOperation, exprKey)
		out = append(out, made)
	}
	if len(list) > 0 && !tells {
		c.refuse(key, "has neither ${%s} nor ${%s} in it: it would match effects of other operations", exprOperation, exprKey)
	}
	return out
}

func (c *checker) owned(key string, o Owned, allowed []string) owned {
	made := owned{pointer: o.Pointer, header: o.Header, within: o.Contains != ""}
	switch {
	case (o.Pointer == "") == (o.Header == ""):
		c.refuse(key, "needs one of pointer and header")
	case o.Header != "":
		c.headerName(key+".header", o.Header)
	default:
		c.pointer(key+".pointer", o.Pointer)
	}
	text, name := o.Is, ".is"
	switch {
	case o.Is != "" && o.Contains != "":
		c.refuse(key, "has both is and contains")
	case made.within:
		text, name = o.Contains, ".contains"
	case text == "":
		text = "${" + exprOperation + "}"
	}
	t, err := parseTemplate(text, always(asText), allowed...)
	c.add(key+name, err)
	made.want = t
	return made
}

func (o owner) readsBodies() bool {
	return slices.ContainsFunc(o, func(c owned) bool { return c.header == "" })
}

// find returns this operation's effect in body, which is one entry or a list of entries. Unless exactly one entry matches, it
// returns a non-zero decision, such as absent or key conflict.
func (o owner) find(x response, body verdict.Body, v values, search verdict.Search) (verdict.Body, verdict.Decision) {
	entries := []verdict.Body{body}
	value, _ := body.Lookup("") // holds reports an unreadable body
	var list []json.RawMessage
	listed := o.readsBodies() && isList(value) && json.Unmarshal(value, &list) == nil
	if listed {
		entries = nil
		for _, entry := range list {
			entries = append(entries, verdict.Complete(entry))
		}
	}
	var mine []verdict.Body
	for _, entry := range entries {
		ok, err := o.holds(x.Header, entry, v)
		if err != nil {
			return body, verdict.Unevaluated("query.owner", err)
		}
		if ok {
			mine = append(mine, entry)
		}
	}
	switch {
	case len(mine) == 1:
		return mine[0], verdict.Decision{}
	case len(mine) > 1:
		return body, verdict.Decision{Kind: tools.KeyConflict, Reason: "more than one effect matches query.owner"}
	case !listed:
		return body, verdict.Decision{Kind: tools.KeyConflict, Reason: "the resource exists but does not belong to this operation"}
	}
	return body, search.Absent(x.payload, len(list), "no list entry matches query.owner")
}

func (o owner) holds(h http.Header, entry verdict.Body, v values) (bool, error) {
	for _, c := range o {
		want, err := c.want.render(v)
		if err != nil {
			return false, err
		}
		text := strings.Join(h.Values(c.header), ", ")
		if c.header == "" {
			if text, err = entry.Text(c.pointer); err != nil {
				return false, err
			}
		}
		if text != want && (!c.within || !strings.Contains(text, want)) {
			return false, nil
		}
	}
	return true, nil
}
