package access

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// Names is a set of allowed names, separated by commas. The empty set allows every name.
type Names string

// Allows reports whether name is in the set, or the set is empty.
func (n Names) Allows(name string) bool { return n == "" || slices.Contains(n.List(), name) }

// List returns the names, or nil if every name is allowed.
func (n Names) List() []string {
	if n == "" {
		return nil
	}
	return strings.Split(string(n), ",")
}

// AllTools is the value of [Scope.Tools] that allows every tool.
const AllTools Names = "*"

// Scope limits what a role applies to. Package control enforces it.
type Scope struct {
	Tenants Names
	// Workflows and Signals limit only a submitter.
	Workflows, Signals Names
	// Tools are the tools that a submitter's plans and agents may name: none if it is empty, and any if it is [AllTools].
	// A list also limits the exposed tools that the submitter may call, and the plans and agents that it may read.
	Tools Names
	// CancelOwn lets a submitter cancel the tasks that it created.
	CancelOwn bool
	// ListOwn lets a submitter list those tasks. With CancelOwn, it can also cancel them by a filter.
	ListOwn bool
	// UnmaskOwn lets a submitter read the results and values of those tasks despite omit-from-logs.
	UnmaskOwn bool
	// SchedulesOwn lets a submitter manage its schedules, whose tasks then count as created by it.
	SchedulesOwn bool
}

// ListsTools reports whether Tools allows only some tools.
func (s Scope) ListsTools() bool { return s.Tools != "" && s.Tools != AllTools }

// parseScope reads the fields that follow the hash on a user's or token's line, such as tenants=acme,globex. An empty
// or repeated limit is an error, because it could be read as no limit. Errors never quote a field's value.
func parseScope(role Role, fields []string) (Scope, error) {
	var s Scope
	limits := map[string]*Names{"tenants": &s.Tenants, "workflows": &s.Workflows, "tools": &s.Tools, "signals": &s.Signals}
	rights := map[string]*bool{"cancel": &s.CancelOwn, "list": &s.ListOwn, "unmask": &s.UnmaskOwn, "schedules": &s.SchedulesOwn}
	for _, field := range fields {
		key, value, _ := strings.Cut(field, "=")
		switch limit, right := limits[key], rights[key]; {
		case right != nil && (value != "own" || role != Submitter):
			return s, fmt.Errorf("%[1]s must be %[1]s=own, and is only for the role submitter", key)
		case right != nil:
			*right = true
		case limit == nil:
			return s, errors.New("a limit must begin with tenants=, workflows=, tools=, signals=, cancel=, list=, unmask= or schedules=")
		case *limit != "":
			return s, fmt.Errorf("%s is given twice", key)
		case key == "tools" && Names(value) != AllTools && slices.ContainsFunc(strings.Split(value, ","), isInexactTool):
			return s, errors.New("tools must be exact names or patterns such as fs.*, separated by commas, or * alone to allow all")
		case key != "tools" && slices.ContainsFunc(strings.Split(value, ","), isInexact):
			return s, fmt.Errorf("%s must be exact names, separated by commas; omit it to allow all", key)
		case key != "tenants" && role != Submitter:
			return s, fmt.Errorf("%s can limit only the role submitter", key)
		default:
			*limit = Names(value)
		}
	}
	if slices.ContainsFunc(s.Tenants.List(), isInvalidTenant) {
		return s, errors.New("tenants: a tenant has 1 to 63 characters from A-Z, a-z, 0-9 and ._:-")
	}
	return s, nil
}

func isInexact(name string) bool { return name == "" || strings.Contains(name, "*") }

func isInexactTool(name string) bool { return isInexact(name) && !protocol.IsToolPattern(name) }

func isInvalidTenant(name string) bool { return protocol.ValidateTenant(name) != nil }
