package machines

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"os"
	"strconv"
	"time"

	"github.com/hetznercloud/hcloud-go/v2/hcloud"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
	"github.com/leasehold/leasehold/pkg/tools/sendonce"
)

// The API has no idempotency key, and its lists lag. A create is sent again only after a lookup has proven its absence.
var creates = functool.Options{AbsenceIsProof: true, Settle: 10 * time.Second, Attempts: 5}

// A request that names its resource and the state to reach is safe to repeat.
var repeatable = functool.Options{Class: tools.ClassDeterministicID, AbsenceIsProof: true}

// OnCancel resends an attach after its run has ended, so that no operator is needed. Its undo then detaches the volume again.
// A delete must not have it, because it would go on deleting after a cancel.
var attaches = functool.Options{Class: tools.ClassDeterministicID, AbsenceIsProof: true, OnCancel: tools.OnCancelComplete}

type none = struct{}

const (
	location       = "fsn1"
	operationLabel = "operation"
	keepLabel      = "keep-hours"
)

// sender connects on first use, so a worker pays nothing for it.
var sender = sendonce.New(sendonce.Options{Idle: 5 * time.Second})

// lookup gives fn a client that never resends. It leaves errors as they are, because a refused lookup says nothing about the call.
func lookup[In, Out any](fn func(context.Context, *hcloud.Client, In) (Out, error)) functool.Func[In, Out] {
	return func(ctx context.Context, in In) (out Out, err error) {
		token, err := tools.Secret{Env: "HCLOUD_TOKEN"}.Read(ctx)
		if err != nil {
			return out, functool.NotExecuted(err.Error(), 0)
		}
		return fn(ctx, hcloud.NewClient(
			hcloud.WithEndpoint(cmp.Or(os.Getenv("HCLOUD_ENDPOINT"), "http://127.0.0.1:8072/v1")), hcloud.WithToken(token),
			hcloud.WithHTTPClient(sender.HTTPClient()), hcloud.WithRetryOpts(hcloud.RetryOpts{MaxRetries: 0}),
		), in)
	}
}

// call is lookup for a tool's call. fn may make one write, as its last request.
func call[In, Out any](fn func(context.Context, *hcloud.Client, In) (Out, error)) functool.Func[In, Out] {
	return func(ctx context.Context, in In) (Out, error) {
		out, err := lookup(fn)(ctx, in)
		return out, classify(err)
	}
}

// classify says what the error of a call proves. Any other error leaves the outcome unknown. That includes timeout and
// bad_gateway, which the SDK would retry.
func classify(err error) error {
	switch {
	case hcloud.IsError(err, hcloud.ErrorCodeLocked, hcloud.ErrorCodeConflict):
		return functool.Busy(err.Error(), time.Second)
	case hcloud.IsError(err, hcloud.ErrorCodeMaintenance):
		return functool.Busy(err.Error(), time.Minute)
	case errors.Is(err, sendonce.ErrNotSent),
		hcloud.IsError(err, hcloud.ErrorCodeRateLimitExceeded, hcloud.ErrorCodeUnauthorized, hcloud.ErrorCodeForbidden):
		return functool.NotExecuted(err.Error(), 0)
	case hcloud.IsError(err, hcloud.ErrorCodeResourceUnavailable, hcloud.ErrorCodePlacementError, hcloud.ErrorCodeNoSpaceLeftInLocation):
		// A shortage can last for days. With Busy, the cluster's other machines would cost money while it waits.
		return functool.Reject(err.Error())
	case hcloud.IsError(err, hcloud.ErrorCodeInvalidInput, hcloud.ErrorCodeJSONError, hcloud.ErrorCodeInvalidServerType,
		hcloud.ErrorUnsupportedError, hcloud.ErrorDeprecatedAPIEndpoint, hcloud.ErrorCodeUniquenessError,
		hcloud.ErrorCodeResourceLimitExceeded, hcloud.ErrorCodeNotFound, hcloud.ErrorCodeProtected, hcloud.ErrorCodeVolumeAlreadyAttached,
		hcloud.ErrorCodeResourceLocked): // unlike locked, it lasts until the provider's support lifts it
		return functool.Reject(err.Error())
	}
	return err
}

// ignoreNotFound lets a repeated delete succeed.
func ignoreNotFound(err error) error {
	if hcloud.IsError(err, hcloud.ErrorCodeNotFound) {
		return nil
	}
	return err
}

func labels(ctx context.Context, spec Spec) map[string]string {
	return map[string]string{operationLabel: operationHash(ctx), keepLabel: strconv.Itoa(spec.KeepHours)}
}

// ofThisCall selects what the current call has created.
func ofThisCall(ctx context.Context) hcloud.ListOpts {
	return hcloud.ListOpts{LabelSelector: operationLabel + "=" + operationHash(ctx)}
}

// operationHash fits the operation's id into a label, which has at most 63 characters and no slash.
func operationHash(ctx context.Context) string {
	sum := sha256.Sum256([]byte(functool.IdempotencyKey(ctx)))
	return hex.EncodeToString(sum[:16])
}

func id(n int64) string { return strconv.FormatInt(n, 10) }
