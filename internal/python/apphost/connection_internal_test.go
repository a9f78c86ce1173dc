package apphost

import (
	"errors"
	"testing"

	"github.com/leasehold/leasehold/internal/hosted/requests"
)

func TestOversizedLineIsNotSent(t *testing.T) {
	t.Parallel()
	var unconnected connection
	if err := unconnected.WriteLine(make([]byte, requests.MaxLine+1)); !errors.Is(err, requests.ErrOversized) {
		t.Errorf("the write returned %v", err)
	}
}
