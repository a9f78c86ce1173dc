package app

import (
	"testing"
	"time"

	"github.com/leasehold/leasehold/internal/config"
)

func TestReconcilerUsesConfiguredPauseCap(t *testing.T) {
	t.Parallel()
	rc, err := reconcilerConfig(&config.Config{Dispatcher: config.Dispatcher{PauseCap: time.Second}})
	if err != nil || rc.PauseCap != time.Second {
		t.Errorf("pause cap %s, %v", rc.PauseCap, err)
	}
}
