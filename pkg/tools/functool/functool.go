// Package functool turns a Go function into a tool.
//
// Declare it with [Define], and add its factory to runner.Program.Tools. The tool needs no configuration file. Only
// dispatchers and reconcilers call the function; workers use just its name, input type and capabilities.
//
// A nil error confirms the effect. [Reject], [NotExecuted] and [Busy] state that there was none, and [InProgress] that
// the service is still working. Any other error or a panic makes the operation unknown, and the declared capabilities
// decide what follows.
//
// Leasehold trusts the declared capabilities, and cannot stop a running function. So a function must return when its
// context ends, and must not retry a request that may have executed. It must also be safe for concurrent use.
package functool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"time"

	"github.com/leasehold/leasehold/pkg/internal/rejection"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// Kind identifies a function tool in the configuration file. The tool needs an entry there only to set slots, rate,
// fleet, data, card, callback, description, input_schema, expose, repeat, formerly or pause_by_tenant.
const Kind = "func"

// Func is a tool's call or query. In and Out are converted with encoding/json. A field of Out that JSON cannot carry, such as an
// unexported one or a protobuf oneof, is an error at start-up. The text of the function's error is stored as evidence and must
// not contain secrets.
type Func[In, Out any] func(ctx context.Context, in In) (Out, error)

// Options declares how a tool behaves. With the zero value, a call that may have had an effect is never repeated
// automatically. Fields that have no comment here are described in [tools.Capabilities].
type Options struct {
	// Timeout ends the context of a call or query. The default is 30 seconds. A call may take almost an hour, and
	// longer if it is resumable.
	Timeout time.Duration
	// Class defaults to tools.ClassNone, or to tools.ClassOperationQuery if there is a query.
	Class tools.Class
	// Retention is how long the remote service remembers an idempotency key. Resends need it.
	Retention time.Duration
	// MaxRequest is how long a request can still execute after the call has ended. It is at least
	// Timeout, and by default at least a minute.
	MaxRequest time.Duration
	// Settle is how long after a call a query can miss its effect.
	Settle time.Duration

	ReadOnly        bool
	AbsenceIsProof  bool
	KeyCheckedFirst bool
	ResourceKey     string
	IntentKey       string
	Approval        bool
	SecondPerson    bool
	OnCancel        string
	OnceWithin      time.Duration

	SeparateApprover bool
	// SetsState is [tools.Capabilities.SetsState].
	SetsState bool
	// Attempts is [tools.Capabilities.Attempts].
	Attempts int
	// PauseByTenant declares that each tenant has its own account or limits at the service. [NotExecuted] then pauses the tool
	// only for the call's tenant. The setting pause_by_tenant does the same.
	PauseByTenant bool
	// Repeatable is [tools.Capabilities.Repeatable]. If the function gets a 502 or 504, return an error that wraps
	// [context.DeadlineExceeded]: like a timeout, it says that the service may still be working on the request.
	Repeatable bool

	// Resumable declares that the function is safe to run again, from the start or from any progress that it has saved. Such a
	// function may work for days. A crash, a deploy, a database outage or an error ends only an attempt, and a reconciler starts the
	// next one. See [SaveProgress], [Progress] and [WhileWanted].
	//
	// The function returns a result only for complete work. [Reject] states that nothing remains of any attempt. Timeout is required,
	// and limits one attempt. MaxRequest is then the limit of the function's own requests, by default a minute. Class, OnCancel and
	// a query are not allowed. Open calls keep their old settings, so give a tool a new name when you make it resumable.
	Resumable bool
	// Heartbeat is how long a resumable call goes on without reaching the database, at most 10 minutes. It must exceed twice
	// dispatcher.send_margin, which makes 10 seconds by default. The default is a minute. After a crash, the next attempt starts when
	// Heartbeat has passed. Unless the tool is Repeatable, every next attempt also waits for MaxRequest.
	Heartbeat time.Duration
}

// New returns the factory of a tool that plans and agents call by name. For a Go workflow, use [Define], which also
// gives a typed call. Invalid options cause an error at start-up. New panics if name is empty.
func New[In, Out any](name string, options Options, call Func[In, Out]) tools.Factory {
	return NewWithQuery(name, options, call, nil)
}

// NewWithQuery is like [New], with a function that looks up an unknown operation without causing
// an effect. query gets the call's input. It returns the call's output, [InProgress], [ErrAbsent], or
// [Reject] if no attempt has had or can have an effect. Other errors are inconclusive.
func NewWithQuery[In, Out any](name string, options Options, call, query Func[In, Out]) tools.Factory {
	options, unusable := options.withResumption(query != nil)
	options.Timeout = cmp.Or(options.Timeout, 30*time.Second)
	capabilities, err := options.capabilities(query != nil)
	err = cmp.Or(unusable, err, checkResultType[Out]())
	if call == nil {
		err = errors.Join(err, errors.New("the tool's function is nil"))
	}
	if name == "" {
		panic("functool: empty tool name")
	}
	in := newInput[In]()
	return tools.Factory{
		Kind:     Kind,
		Tool:     name,
		Config:   func() any { return new(*in) },
		Describe: func(any) (tools.Capabilities, error) { return capabilities, err },
		New: func(_ string, _ any, deps tools.Deps) (tools.Adapter, tools.Capabilities, error) {
			log := cmp.Or(deps.Logger, slog.Default())
			base := caller[In, Out]{in, call, query != nil, options.Timeout, &resourceUser{log: log}, options.PauseByTenant}
			if query != nil {
				return querier[In, Out]{base, query}, capabilities, err
			}
			return base, capabilities, err
		},
	}
}

func (o Options) capabilities(query bool) (tools.Capabilities, error) {
	class := tools.ClassNone
	if query {
		class = tools.ClassOperationQuery
	}
	maxRequest := cmp.Or(o.MaxRequest, max(o.Timeout, verdict.DefaultMaxRequest))
	c := tools.CapabilityConfig{
		Class: string(cmp.Or(o.Class, class)), Retention: o.Retention, MaxRequest: maxRequest, Settle: o.Settle,
		ReadOnly: o.ReadOnly, AbsenceIsProof: o.AbsenceIsProof, KeyCheckedFirst: o.KeyCheckedFirst,
		ResourceKey: o.ResourceKey, IntentKey: o.IntentKey, Approval: o.Approval, SecondPerson: o.SecondPerson, OnCancel: o.OnCancel,
		OnceWithin: o.OnceWithin, SeparateApprover: o.SeparateApprover, SetsState: o.SetsState, Attempts: o.Attempts,
		Repeatable: o.Repeatable,
	}.Capabilities(query)
	c.HeartbeatMS = o.Heartbeat.Milliseconds()
	if o.Timeout < time.Millisecond || o.Timeout > maxRequest && !o.Resumable {
		return c, fmt.Errorf("timeout: must be between 1ms and max_request (%s), not %s", maxRequest, o.Timeout)
	}
	return c, c.Validate()
}

// ErrAbsent is a query's result if it found no effect. See Options.AbsenceIsProof.
var ErrAbsent = errors.New("the query found no effect")

// Reject returns an error which states that the request was permanently refused and had no effect. The workflow gets a
// CallError whose result is {"error": reason}. The returned error may be wrapped, and the result then has the outer
// error's text. If it is joined with another error, as by [errors.Join], it no longer counts as a rejection.
func Reject(reason string) error { return rejection.Error(reason) }

// NotExecuted returns an error which states that this attempt had no effect and cannot have one, as after a refused
// connection or a 429. Never use it for a timeout. The tool is paused, and the call is sent again after retryAfter or a
// backoff, whichever is longer. The error may be wrapped, like that of [Reject]. If a query returns it, the query is
// inconclusive.
func NotExecuted(reason string, retryAfter time.Duration) error {
	return rejection.NotExecuted{Reason: reason, After: retryAfter}
}

// Busy is like [NotExecuted], but only this call waits. Use it if the service refuses because one resource is locked.
// The call is sent again after retryAfter or a tenth of the time that it has waited, whichever is longer.
func Busy(reason string, retryAfter time.Duration) error {
	return rejection.NotExecuted{Reason: reason, After: retryAfter, Busy: true}
}

// InProgress returns an error which states that the service has accepted the request, and has not finished. A call or a
// query may return it. The query is then polled until it has the outcome: after retryAfter or a tenth of the call's
// age, whichever is longer. For a tool without a query, it is an unknown outcome.
//
// remoteID is the service's id for the job or resource, and may be empty. Later queries get it as the RemoteID of
// [Request]. A query must also work without it, because the call's response can be lost.
//
// Once InProgress has been returned, [ErrAbsent] proves nothing, and only an idempotency key allows an automatic resend.
// Return [Reject] only if the job has failed and left nothing behind, because a rejected call is not undone.
func InProgress(remoteID string, retryAfter time.Duration) error {
	return rejection.InProgress{RemoteID: remoteID, After: retryAfter}
}

type requestKey struct{}

// Request returns the current attempt. It panics unless ctx derives from the context of a [Func] or
// from [WithRequest], because an empty idempotency key would silently disable deduplication.
func Request(ctx context.Context) tools.Request {
	req, ok := ctx.Value(requestKey{}).(tools.Request)
	if !ok {
		panic("functool: the context does not belong to a tool call")
	}
	return req
}

// IdempotencyKey returns the operation ID of [Request], which is the same in every attempt and query.
func IdempotencyKey(ctx context.Context) string { return string(Request(ctx).OperationID) }

// Tenant returns the tenant of [Request]. A tool that uses a credential for each tenant should set Options.PauseByTenant.
//
// A task's submitter chooses the tenant's name, and even ".." is valid. So look the name up in a table, and do not build a
// path or a host name from it.
func Tenant(ctx context.Context) string {
	tenant, _, _ := strings.Cut(IdempotencyKey(ctx), "/")
	return tenant
}

// WithRequest returns a context for calling a [Func] directly, as in a unit test.
func WithRequest(ctx context.Context, req tools.Request) context.Context {
	return context.WithValue(ctx, requestKey{}, req)
}
