package main

import (
	"testing"

	"github.com/leasehold/leasehold/test/frameworks/internal/billingtest"
)

func TestEvictionsLeakNoGoroutine(t *testing.T) {
	for _, api := range []string{"responses", "chat"} {
		t.Setenv("API", api)
		t.Run(api, func(t *testing.T) { billingtest.Evict(t, api, newAgent) })
	}
}
