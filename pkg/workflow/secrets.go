package workflow

import (
	"bytes"
	"encoding/json"
	"errors"

	"github.com/leasehold/leasehold/internal/text/redact"
	"github.com/leasehold/leasehold/internal/tool/secret"
)

// withoutSecrets removes from err each tools.Secret that the execution has read, because errors are journaled and
// logged. For example, an HTTP client's error includes the URL, which may contain an API key.
func (r *Run) withoutSecrets(err error) error {
	secrets := secret.Tracked(r.ctx)
	if _, continues := errors.AsType[*continuation](err); err == nil || continues || secrets.IsEmpty() {
		return err
	}
	recorded := marshalOrNil(recordError(err, 0, encodeFields))
	redacted := secrets.Bytes(recorded)
	if bytes.Equal(redacted, recorded) {
		return err
	}
	rec := errorRecord{Message: redact.Error(secrets.Text(err.Error()))}
	_ = json.Unmarshal(redacted, &rec) // if the secret was a number, only the message is kept
	return rec.replay(r.options.Errors)
}

// maskedError is an error whose text has passed [redact.Error]. It keeps its causes, which decide how the run ends.
type maskedError struct {
	text  string
	cause error
}

func (e *maskedError) Error() string { return e.text }
func (e *maskedError) Unwrap() error { return e.cause }

// publishable returns an error of the workflow in the form that is stored, logged and shown to the task's submitter.
func (r *Run) publishable(err error) error {
	if err = r.withoutSecrets(err); err == nil || isNilPointer(err) {
		return err
	}
	if text := err.Error(); redact.Error(text) != text {
		return &maskedError{redact.Error(text), err}
	}
	return err
}
