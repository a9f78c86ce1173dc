package rules

import (
	"context"
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/leasehold/leasehold/internal/db/dbquery"
	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/internal/tool/schemas"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// schemasInForce are the reported input schemas of a tool.
type schemasInForce struct {
	Bodies []string `json:"bodies"`
	// Disputed is set if a running process has no schema for the tool.
	Disputed  bool      `json:"disputed"`
	ChangedAt time.Time `json:"changed_at"`
}

// MisfitError is the refusal of a request that fits no schema. It wraps protocol.ErrInvalid.
type MisfitError struct {
	error

	schemas schemasInForce
	// signatures has the signature digests of those refusing schemas that were generated from a Python function.
	signatures []string
}

func (e MisfitError) Unwrap() error { return e.error }

// Holds reports whether the refused call should wait instead of failing. created is when the call's task was created.
// The call waits if the tool's schemas have changed since then, or if a running process has no schema for the tool. In
// both cases, a rollback may yet make the request valid.
func (e MisfitError) Holds(created time.Time) bool {
	return e.schemas.Disputed || e.schemas.ChangedAt.After(created)
}

// IsOfOtherSignature reports whether the schemas that refused the request were generated from another version of the
// Python function than the caller's, as during a deploy. callers is the signature digest of the caller's version. The
// result is false if callers is empty, if a schema has that digest, or if all schemas are handwritten.
func (e MisfitError) IsOfOtherSignature(callers string) bool {
	return callers != "" && len(e.signatures) > 0 && !slices.Contains(e.signatures, callers)
}

// MappingDiffers reports whether a dispatcher may build the tool's requests with other settings than the caller. own is
// the caller's [Tool.Mapping].
func (d *Database) MappingDiffers(ctx context.Context, tool, own string) (bool, error) {
	return dbquery.MappingDiffers(ctx, d.pool, tool, own)
}

// CheckRequest refuses a request that fits neither own nor any of the tool's reported input schemas. own is the
// caller's schema, or empty. During a rollout, requests for the old schema and for the new one are both accepted. If
// draft is set, masked values fit any schema. The error is a MisfitError, unless the schemas could not be read or
// compiled.
func (d *Database) CheckRequest(ctx context.Context, tool, own string, request json.RawMessage, draft bool) error {
	_, err := d.findFit(ctx, tool, own, request, draft)
	return err
}

// findFit is CheckRequest, and also returns the schema that the request fits, if it was checked.
func (d *Database) findFit(ctx context.Context, tool, own string, request json.RawMessage, draft bool) (string, error) {
	if own != "" {
		if d.checkAgainst(own, request, draft) == nil {
			return own, nil
		}
	} else if inForce, err := d.Recent(ctx); !inForce.wasRead() {
		return "", err
	} else if !inForce.For(tool).ChecksInput {
		return "", nil
	}
	return d.checkReported(ctx, tool, own, request, draft)
}

// checkReported returns the reported schema that a request fits. If none is reported, own applies.
func (d *Database) checkReported(ctx context.Context, tool, own string, request json.RawMessage, draft bool) (string, error) {
	inForce, err := dbquery.ReportedSchemas[schemasInForce](ctx, d.pool, tool)
	if err != nil {
		return "", err
	}
	if len(inForce.Bodies) == 0 && own != "" {
		inForce.Bodies = []string{own}
	}
	var signatures []string
	for _, schema := range inForce.Bodies {
		if err = d.checkAgainst(schema, request, draft); err == nil {
			return schema, nil
		}
		if signature := schemas.Signature([]byte(schema)); signature != "" {
			signatures = append(signatures, signature)
		}
	}
	if errors.Is(err, protocol.ErrInvalid) {
		return "", MisfitError{err, inForce, signatures}
	}
	return "", err
}

type heldRequest struct {
	ID      string          `json:"id"`
	Tool    string          `json:"tool"`
	Request json.RawMessage `json:"request,omitempty"`
	// Schemas has the digests of the input schemas that Request does not fit. It is nil if Request fits one.
	Schemas []string `json:"schemas"`
}

// CheckHeldRequests rechecks the calls that are held because their request fits no input schema. It
// lifts the hold of those that fit a schema reported since. It needs the reconciler's role.
func (d *Database) CheckHeldRequests(ctx context.Context) error {
	for began := time.Now(); time.Since(began) < reportTimeout; {
		held, err := dbquery.UncheckedMisfits[heldRequest](ctx, d.pool)
		if err != nil || len(held) == 0 {
			return err
		}
		for i, h := range held {
			_, err := d.checkReported(ctx, h.Tool, "", h.Request, false)
			if err == nil {
				held[i].Schemas = nil
			} else if !errors.Is(err, protocol.ErrInvalid) {
				return err
			}
			held[i].Request = nil
		}
		checked, _ := json.Marshal(held) // only strings are left
		stored, err := dbquery.RecordMisfits(ctx, d.pool, string(checked))
		if stored == 0 {
			return err
		}
	}
	return nil
}

func (d *Database) checkAgainst(text string, request json.RawMessage, draft bool) error {
	schema, err := d.compile(text)
	if err != nil {
		return err
	}
	return schemas.CheckRequest(schema, request, draft)
}

func (d *Database) compile(text string) (schema *schemas.Schema, err error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.compiled[text] == nil {
		d.compiled[text], err = schemas.Compile([]byte(text))
	}
	return d.compiled[text], err
}

// CheckRequest is [Database.CheckRequest] with the process's own schema. If the schema that fits was generated from a
// Python function, CheckRequest returns the digest of that function's signature.
func (p *Process) CheckRequest(ctx context.Context, tool string, request json.RawMessage, draft bool) (signature string, err error) {
	own := p.Own(tool)
	schema, err := p.db.findFit(ctx, tool, own.InputSchema, request, draft)
	if schema == own.InputSchema {
		return own.Signature, err
	}
	return schemas.Signature([]byte(schema)), err
}

// InputType returns the input type of a function tool that is linked into the process, or nil.
func (p *Process) InputType(tool string) engine.InputType { return p.report.Inputs[tool] }
