package toolcall

import (
	"testing"

	"github.com/leasehold/leasehold/pkg/protocol"
	"github.com/leasehold/leasehold/pkg/store"
)

func TestNewRequestKeepsTheEncodingOfItsOperation(t *testing.T) {
	t.Parallel()
	const (
		plain     = `[1234567890123456789012,-1000000000000000000000,0,1e-7,"1e+21"]`
		canonical = `[1.234567890123456789012e+21,-1e+21,0,1e-7,"1e+21"]`
	)
	for snapshot, want := range map[string]string{`{"class":"none"}`: canonical, `{"class":"none","plain_integers":true}`: plain} {
		op := store.ClaimedOperation{Body: []byte(plain), Digest: protocol.Digest([]byte(canonical)), Capabilities: []byte(snapshot)}
		if got, err := NewRequest(op); err != nil || string(got.Body) != want || got.Digest != op.Digest {
			t.Errorf("%s: got %s, %v; want %s", snapshot, got.Body, err, want)
		}
	}
}
