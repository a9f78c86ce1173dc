package control

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// ErrForbidden means that the caller's scope does not cover the request. Nothing was done.
var ErrForbidden = errors.New("permission denied")

func forbidden(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrForbidden, fmt.Sprintf(format, args...))
}

var (
	errAllTenants = forbidden("this concerns all tenants, and your access is limited to some")
	errSubmitter  = forbidden("a submitter can only create tasks, send signals, read results and streams, and use the rights in its entry of console.tokens")
)

type callerKey struct{}

// WithCaller returns the context in which to serve an authenticated user. If the user is a submitter or has a scope,
// the store refuses that context with ErrForbidden. A method of Service lifts the refusal only after it has applied the
// scope, so a method that ignores scopes reveals nothing.
//
// A context without a caller has no limits. It is for those who hold the database's credentials.
func WithCaller(ctx context.Context, p access.Person) context.Context {
	refusal := errAllTenants
	switch {
	case p.Role < access.Viewer:
		refusal = errSubmitter
	case p.Scope == access.Scope{}:
		return ctx
	}
	c := caller{Scope: p.Scope, name: p.Name, limited: true, submitter: p.Role < access.Viewer, hideShared: true}
	return dbconn.WithRefusal(context.WithValue(ctx, callerKey{}, c), refusal)
}

// IsLimited reports whether the caller must not see data that covers all tenants, such as a cached sample.
func IsLimited(ctx context.Context) bool { return callerOf(ctx).limited }

// caller holds the limits of a context. The zero value has none.
type caller struct {
	access.Scope

	name               string
	limited, submitter bool
	// hideShared removes text that may concern other tenants, such as the reason for a tool's pause, from what the caller sees of
	// its own tasks. Unlike the other fields, it stays set in the context that the function unlimited returns.
	hideShared bool
}

func callerOf(ctx context.Context) caller {
	c, _ := ctx.Value(callerKey{}).(caller)
	return c
}

// unlimited returns ctx without its caller's limits. Whoever calls it must apply the caller's scope.
func unlimited(ctx context.Context) context.Context {
	if !IsLimited(ctx) {
		return ctx
	}
	return dbconn.WithRefusal(context.WithValue(ctx, callerKey{}, caller{hideShared: true}), nil)
}

// admitFiltered is the scope check of a method that filters its own result. It refuses a submitter. Otherwise it returns a
// context without the caller's limits, and the tenants to which the method must limit its result.
//
// The other admit methods check one object, and return such a context if the caller may access it.
// They report another tenant's object exactly like one that does not exist.
func admitFiltered(ctx context.Context) (context.Context, access.Names, error) {
	c := callerOf(ctx)
	if c.submitter {
		return ctx, c.Tenants, errSubmitter
	}
	return unlimited(ctx), c.Tenants, nil
}

func (s *Service) admitTask(ctx context.Context, id protocol.TaskID) (context.Context, error) {
	return s.admitWork(ctx, id, protocol.RunID{})
}

func (s *Service) admitRun(ctx context.Context, id protocol.RunID) (context.Context, error) {
	return s.admitWork(ctx, "", id)
}

func (s *Service) admitWork(ctx context.Context, task protocol.TaskID, run protocol.RunID) (context.Context, error) {
	open, tenants, err := admitFiltered(ctx)
	if err == nil && tenants != "" {
		_, err = s.findInScope(ctx, task, run)
	}
	if err != nil {
		return ctx, err
	}
	return open, nil
}

// findInScope reads the run, or the task if run is zero. The error wraps ErrNotFound if that run or task does not
// exist, or is outside the caller's scope. A submitter's scope covers the work of its tenants and
// workflows, except the plans and agents that name a tool outside its list.
func (s *Service) findInScope(ctx context.Context, task protocol.TaskID, run protocol.RunID) (dbquery.ScopeView, error) {
	tasks, runs, absent := []protocol.TaskID{task}, []protocol.RunID(nil), fmt.Errorf("task %q: %w", task, protocol.ErrNotFound)
	if !run.IsZero() {
		tasks, runs, absent = nil, []protocol.RunID{run}, fmt.Errorf("run %s: %w", run, protocol.ErrNotFound)
	}
	found, err := dbquery.ReadScopes(unlimited(ctx), s.store.Pool(), tasks, runs)
	if err != nil {
		return dbquery.ScopeView{}, err
	}
	if len(found) == 0 {
		return dbquery.ScopeView{}, absent
	}
	if covered, err := s.covers(ctx, found[0]); !covered {
		return dbquery.ScopeView{}, cmp.Or(err, absent)
	}
	return found[0], nil
}

// covers reports whether the caller's scope covers the run, tenant and workflow of v. It is false after an error.
func (s *Service) covers(ctx context.Context, v dbquery.ScopeView) (bool, error) {
	c := callerOf(ctx)
	if !c.Tenants.Allows(v.Tenant) || !c.Workflows.Allows(v.Workflow) {
		return false, nil
	}
	key := checkedInput{v.RunID, c.Tools}
	if !c.ListsTools() || s.checked.has(key) {
		return true, nil
	}
	input, err := s.builtInInput(unlimited(ctx), v)
	covered := err == nil && c.checkTools(v.Workflow, input) == nil
	if covered && input != nil {
		s.checked.add(key)
	}
	return covered, err
}

// admitWatched is findInScope for a task whose state has been polled.
func (s *Service) admitWatched(ctx context.Context, id protocol.TaskID, state watchState) error {
	if state.Status != "" {
		covered, err := s.covers(ctx, dbquery.ScopeView{RunID: state.Run, Tenant: state.Tenant, Workflow: state.Workflow})
		if covered || err != nil {
			return err
		}
	}
	// findInScope produces every refusal, so that a foreign task looks like a missing one.
	_, err := s.findInScope(ctx, id, protocol.RunID{})
	return err
}

func (*Service) admitOperation(ctx context.Context, id protocol.OperationID) (context.Context, error) {
	open, tenants, err := admitFiltered(ctx)
	if err == nil && !tenants.Allows(tenantOf(id)) {
		return ctx, fmt.Errorf("operation %s: %w", id, protocol.ErrNotFound)
	}
	return open, err
}

// tenantOf returns the tenant of an operation, or "" for an invalid id.
func tenantOf(id protocol.OperationID) string {
	parts, err := protocol.ParseOperationID(id)
	if err != nil {
		return ""
	}
	return parts.Tenant
}

// ignoreAbsent turns ErrNotFound into nil. It is for lists that are empty if their task or run does not exist.
func ignoreAbsent(err error) error {
	if errors.Is(err, protocol.ErrNotFound) {
		return nil
	}
	return err
}
