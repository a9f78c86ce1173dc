package mcptool

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/leasehold/leasehold/internal/tool/schemas"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

// notOffered is the reason why a call to a tool of a pattern is rejected without being sent. It names only the tool.
type notOffered struct{ error }

// unmatchedRule is the name in an exclusion or a stricter override that the server does not list. If it is a typo, the
// tool that was meant is offered without its rules, and any write of the entry could be that tool.
type unmatchedRule string

func (name unmatchedRule) Error() string {
	return fmt.Sprintf("exclude or overrides names the tool %q, which the server does not list", string(name))
}

// misfit says how a request violates the server's schema. It can quote the request's member names.
type misfit struct{ error }

// admit returns the reason why a call must not be sent, if any, and reports whether its tool is trusted to be read-only.
func (a *adapter) admit(ctx context.Context, it *session, tool string, req tools.Request) (readOnly bool, err error) {
	if a.cfg.inPattern {
		return a.admitToPattern(ctx, it, tool, req)
	}
	if a.hasOwnSchema {
		return a.caps.ReadOnly, nil
	}
	// A single entry may name a tool that its server does not list. That tool has no schema.
	listed := it.catalog.Load()
	if !listed.isRecent() {
		if listed, err = a.server.catalog(ctx, it, tool); listsNothing(err) {
			return a.caps.ReadOnly, nil
		} else if err != nil {
			return a.caps.ReadOnly, err
		}
	}
	return a.caps.ReadOnly, a.checkSchema(listed, tool, req.Body)
}

// admitToPattern is admit for a tool of a pattern.
//
// A pattern lets any tool name reach the adapter. If an unlisted name were sent, the server's error could look like a
// failed effect. The server could also accept that name as another spelling of an excluded or overridden tool.
func (a *adapter) admitToPattern(ctx context.Context, it *session, tool string, req tools.Request) (readOnly bool, err error) {
	if slices.Contains(a.cfg.Exclude, tool) {
		return false, notOffered{fmt.Errorf("the tool %q is excluded in the configuration", tool)}
	}
	listed, err := a.server.catalog(ctx, it, tool)
	if err != nil {
		return false, err
	}
	if listed.tools[tool] == nil {
		return false, notOffered{fmt.Errorf("the server has no tool %q", tool)}
	}
	readOnly = a.caps.ReadOnly || a.caps.TrustAnnotations && annotatedReadOnly(listed.tools[tool])
	if req.AnnotatedReadOnly && !readOnly {
		// The operation was registered as read-only, so it could be resent at any time, but the tool may now have an effect.
		return false, notOffered{fmt.Errorf("the tool %q is no longer trusted to be read-only", tool)}
	}
	if i := slices.IndexFunc(a.ruled, func(name string) bool { return listed.tools[name] == nil }); i >= 0 && !readOnly {
		return false, unmatchedRule(a.ruled[i])
	}
	return readOnly, a.checkSchema(listed, tool, req.Body)
}

// schemaKey identifies a tool's schema without the arguments that an adapter fills in.
type schemaKey struct{ tool, operationID, runID string }

// checkSchema applies the server's schema, because many servers ignore a member that they do not know, such as a
// misspelt dry_run. A schema that cannot be compiled checks nothing.
func (a *adapter) checkSchema(listed *catalog, tool string, request json.RawMessage) error {
	if a.hasOwnSchema || listed.tools[tool] == nil {
		return nil
	}
	key := schemaKey{tool, a.cfg.OperationID, a.cfg.RunID}
	stored, compiled := listed.schemas.Load(key)
	if !compiled {
		stored, _ = schemas.Compile(a.describe(listed.tools[tool]).InputSchema)
		listed.schemas.Store(key, stored)
	}
	if schema, _ := stored.(*schemas.Schema); schema != nil {
		if err := schemas.CheckRequest(schema, request, false); err != nil {
			return misfit{err}
		}
	}
	return nil
}

// judgeUnadmitted returns the outcome of a call that admit has refused, and false for any other. A write that a
// correction would let through waits, because its rejection could start an undo.
func judgeUnadmitted(x exchange) (o tools.Outcome, refused bool) {
	_, absent := errors.AsType[notOffered](x.err)
	_, unmatched := errors.AsType[unmatchedRule](x.err)
	_, unfit := errors.AsType[misfit](x.err)
	switch {
	case absent:
		o = verdict.Plain(tools.Rejected, "not sent: "+x.err.Error())
		o.Ended = tools.EndedWithoutRoute
	case unmatched:
		o = verdict.Plain(tools.NotSent, "not sent: "+x.err.Error())
		o.Ended = tools.EndedWithUnmatchedRule
	case unfit:
		o = verdict.Failure(tools.NotSent, "not sent, because of the server's schema", x.err)
		o.Ended = tools.EndedWithMisfit
		if x.readOnly {
			o.Kind = tools.Rejected
		}
	default:
		return o, false
	}
	if o.Kind == tools.Rejected {
		o.Result, _ = json.Marshal(map[string]string{"error": o.Detail}) // strings always encode
	}
	return o, true
}
