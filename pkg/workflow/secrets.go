package workflow

import (
	"bytes"
	"encoding/json"
	"errors"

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
	rec := errorRecord{Message: secrets.Text(err.Error())}
	_ = json.Unmarshal(redacted, &rec) // if the secret was a number, only the message is kept
	return rec.replay(r.options.Errors)
}
