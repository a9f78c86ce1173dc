package access

import (
	"cmp"
	"context"
	"errors"
)

// Role is a level of access. From Viewer up, each role includes the lower ones.
type Role int

// The roles. The zero Role is invalid, so that an unset role grants nothing.
const (
	// Viewer reads.
	Viewer Role = iota + 1
	// Operator creates, cancels, decides, and pauses tools.
	Operator
	// Admin also opens and closes the gate.
	Admin
)

// Submitter creates tasks, sends signals and reads results, through the API only. It is below every other role, so it
// fails any check for a minimum role. Its value is negative so that the other roles keep the numbers that session cookies store.
const Submitter Role = -1

var roleNames = map[Role]string{Submitter: "submitter", Viewer: "viewer", Operator: "operator", Admin: "admin"}

func (r Role) String() string { return cmp.Or(roleNames[r], "nobody") }

// ParseRole reads the name of a role.
func ParseRole(s string) (Role, error) {
	for r, name := range roleNames {
		if name == s {
			return r, nil
		}
	}
	return 0, errors.New("role must be submitter, viewer, operator or admin") // s may be a misplaced secret
}

// Person is an authenticated user. Name is recorded in the audit log with each action.
type Person struct {
	Name  string
	Role  Role
	Scope Scope
}

type personKey struct{}

// visit is an authenticated user and a function that reports whether the session is still valid.
type visit struct {
	Person

	still func() bool
}

// PersonFrom returns the user that [Access.Guard] authenticated. It returns false outside Guard,
// and after the session has ended, which a long-lived stream can outlast.
func PersonFrom(ctx context.Context) (Person, bool) {
	v, ok := ctx.Value(personKey{}).(visit)
	if !ok || !v.still() {
		return Person{}, false
	}
	return v.Person, true
}
