package store_test

import (
	"errors"
	"sync/atomic"
	"testing"

	"github.com/leasehold/leasehold/internal/testutil/pgtest"
	"github.com/leasehold/leasehold/pkg/store"
)

// SupersedeGate connects outside the pools.
func TestSupersedeGateUsesTheReloadedDSN(t *testing.T) {
	t.Parallel()
	db := pgtest.New(t)
	var missing atomic.Bool
	errMissing := errors.New("the secret is missing")
	st, err := store.Open(t.Context(), store.Config{DSN: db.DSN("worker"), ReloadDSN: func() (string, error) {
		if missing.Load() {
			return "", errMissing
		}
		return db.DSN("reconciler") + "&pool_max_conns=3", nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	defer st.Close()
	if closed, err := st.SupersedeGate(t.Context(), 2); err != nil || !closed { // the worker role would be denied
		t.Errorf("closed %v, %v", closed, err)
	}
	missing.Store(true)
	if _, err := st.SupersedeGate(t.Context(), 2); !errors.Is(err, errMissing) {
		t.Errorf("without a DSN: %v", err)
	}
}
