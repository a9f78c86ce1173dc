package functool

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"time"

	"github.com/leasehold/leasehold/internal/tool/secret"
	"github.com/leasehold/leasehold/pkg/internal/lostfield"
	"github.com/leasehold/leasehold/pkg/internal/resume"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/internal/verdict"
)

const maxProgressBytes = 1 << 10

// ErrUnwanted is the cause of a context from [WhileWanted] once the call's run no longer wants it.
var ErrUnwanted = resume.ErrUnwanted

// withResumption returns o with the capabilities that Resumable stands for. Repeating such a call is safe, as with a deterministic
// id, and its rejection covers every attempt. After a crash, a call whose run has ended is made once more, so that it can clean up.
func (o Options) withResumption(hasQuery bool) (Options, error) {
	switch {
	case !o.Resumable && o.Heartbeat != 0:
		return o, errors.New("heartbeat: needs Resumable")
	case !o.Resumable:
		return o, nil
	case o.Timeout == 0:
		return o, errors.New("timeout: a resumable tool needs one, because only its timeout ends an attempt that hangs")
	case hasQuery || o.Class != "" || o.OnCancel != "":
		return o, errors.New("resumable: allows no query, class or on_cancel")
	}
	o.Heartbeat, o.MaxRequest = cmp.Or(o.Heartbeat, time.Minute), cmp.Or(o.MaxRequest, verdict.DefaultMaxRequest)
	if !o.ReadOnly {
		o.Class, o.KeyCheckedFirst, o.OnCancel = tools.ClassDeterministicID, true, tools.OnCancelComplete
	}
	return o, nil
}

// WhileWanted returns a copy of a resumable call's context that also ends when the workflow has cancelled the call, or its run has
// been cancelled or has failed. Its cause is then [ErrUnwanted]. The function learns that within about ten seconds. It should remove
// its work, using ctx, and return [Reject]. If it returns a result instead, such as the position of endless work, the call succeeds.
//
// An operator's stop ends ctx itself, with another cause, and the work should stay. Outside a resumable call, WhileWanted returns ctx.
func WhileWanted(ctx context.Context) context.Context {
	if a := resume.From(ctx); a != nil {
		return a.WhileWanted(ctx)
	}
	return ctx
}

// SaveProgress sets the progress of a resumable call. Call it after the work that it describes is durable, as often as you like.
// It does not wait for the database, which gets the newest value about every ten seconds.
//
// Operators can read the value, so it must not contain a [tools.Secret]. It may have 1 KiB as JSON, and must be an integer if the
// tool has a data policy. A field that JSON cannot carry is an error. Outside a resumable call, the value is only checked.
func SaveProgress[T any](ctx context.Context, progress T) error {
	value, err := json.Marshal(progress)
	if err := cmp.Or(err, lostfield.CheckValue(reflect.ValueOf(progress))); err != nil {
		return fmt.Errorf("encode progress: %w", err)
	}
	switch a := resume.From(ctx); {
	case !bytes.Equal(secret.Tracked(ctx).JSON(value), value):
		return errors.New("the progress contains a secret, which operators could read. Save it without the secret, and add that again after Progress")
	case len(value) > maxProgressBytes:
		return fmt.Errorf("progress of %d bytes exceeds the limit of %d", len(value), maxProgressBytes)
	case a == nil:
	case a.Protected && json.Unmarshal(value, new(int64)) != nil:
		return errors.New("a tool with a data policy can save only an integer as its progress")
	default:
		a.Save(value)
	}
	return nil
}

// Progress returns the newest progress of a resumable call, or the zero value if it has none.
//
// After a crash or a restore of the database, the work may have got further than that. It may also be gone, if an attempt had begun
// to remove it. So check that the work is complete before you return a result.
//
// The error says that the saved progress is not a T, or has a field that T lacks, as after a deploy that changed the type. If the
// function returns it, the call keeps its progress and waits for a release that can read it. The function may also start over.
func Progress[T any](ctx context.Context) (T, error) {
	var progress T
	if a := resume.From(ctx); a != nil && a.Progress() != nil {
		d := json.NewDecoder(bytes.NewReader(a.Progress()))
		d.DisallowUnknownFields()
		if err := d.Decode(&progress); err != nil {
			return *new(T), fmt.Errorf("the saved progress does not fit its type, which must keep its fields while calls are open: %w", err)
		}
	}
	return progress, nil
}
