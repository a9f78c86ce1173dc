package loops_test

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/leasehold/leasehold/internal/loops"
)

func TestSleepEndsWithItsContext(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		ctx, stop := context.WithTimeout(t.Context(), 3*time.Second)
		defer stop()
		began := time.Now()
		first, second := loops.Sleep(ctx, 2*time.Second), loops.Sleep(ctx, 2*time.Second)
		if took := time.Since(began); !first || second || took != 3*time.Second {
			t.Errorf("got %t and %t after %s, want true and false after 3s", first, second, took)
		}
	})
}

func TestShouldLogSelectsPowersOfTwo(t *testing.T) {
	t.Parallel()
	var logged []int
	for failures := range 20 {
		if loops.ShouldLog(failures) {
			logged = append(logged, failures)
		}
	}
	if want := []int{1, 2, 4, 8, 16}; !slices.Equal(logged, want) {
		t.Errorf("logged %v, want %v", logged, want)
	}
}
