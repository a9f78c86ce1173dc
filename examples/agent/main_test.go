//go:build ci

package main

import (
	"os"
	"strings"
	"testing"
)

func TestMain(m *testing.M) {
	if os.Getenv(childVariable) != "" {
		main()
	}
	// The reconciler then keeps its heartbeats in memory, and not in the user's state folder.
	if err := os.Setenv("STATE_DIRECTORY", os.DevNull); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

func TestExampleRefundsOnceAcrossTwoWorkers(t *testing.T) {
	t.Parallel()
	var out strings.Builder
	if err := run(t.Context(), &out); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	rest := out.String()
	for _, want := range []string{"is a script", `orders.get {"order":4711}`, "payments.refund", "Killing", "owner epoch", "refund again", "stopped as a repeat", "I refunded 4900 cents", "ledger: 1\n"} {
		var found bool
		if _, rest, found = strings.Cut(rest, want); !found {
			t.Fatalf("no %q in order:\n%s", want, &out)
		}
	}
}
