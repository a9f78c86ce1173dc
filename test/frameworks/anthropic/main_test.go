package main

import (
	"testing"

	"github.com/leasehold/leasehold/test/frameworks/internal/billingtest"
)

func TestEvictionsLeakNoGoroutine(t *testing.T) { billingtest.Evict(t, "anthropic", newAgent) }
