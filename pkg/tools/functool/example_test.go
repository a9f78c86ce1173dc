package functool_test

import (
	"context"
	"fmt"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/functool"
)

func ExampleNew() {
	charge := functool.New("charge", functool.Options{Class: tools.ClassIdempotencyKey, Retention: 24 * time.Hour},
		func(ctx context.Context, cents int) (string, error) {
			if cents <= 0 {
				return "", functool.Reject("the amount must be positive")
			}
			return "receipt for " + functool.IdempotencyKey(ctx), nil
		})
	fmt.Println(charge.Kind, charge.Tool) // append charge to runner.Program.Tools
	// Output: func charge
}
