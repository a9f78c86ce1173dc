package masking_test

import (
	"bytes"
	"encoding/json"
	"testing"

	"github.com/leasehold/leasehold/internal/masking"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestLastErrorIsMaskedWhenTheRunHasHiddenFields(t *testing.T) {
	t.Parallel()
	run := store.RunView{LastError: json.RawMessage(`"card 4242 was declined"`)}
	for hidden, want := range map[string]bool{"": true, `{"request":["/card"]}`: false} {
		got := masking.Run(run, []store.OperationView{{Hidden: json.RawMessage(hidden)}}, nil).LastError
		if bytes.Contains(got, []byte("4242")) != want {
			t.Errorf("hidden fields %q: last error = %s", hidden, got)
		}
	}
}
