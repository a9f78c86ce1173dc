package main

import (
	"context"
	"io"
	"strings"
	"testing"
	"time"
)

func TestProgramShipsOrRefunds(t *testing.T) {
	t.Parallel()
	for answer, want := range map[string]string{"y": "shipped as parcel-1", "n": `refund "payment-1"`} {
		t.Run(answer, func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
			defer cancel()
			output, out := io.Pipe()
			go func() { out.CloseWithError(run(ctx, strings.NewReader(answer), out)) }()
			printed, err := io.ReadAll(output)
			if got := string(printed); err != nil || !strings.HasPrefix(got, "charge 900\nShip the piano?") || !strings.Contains(got, want) {
				t.Errorf("%v\n%s", err, got)
			}
		})
	}
}
