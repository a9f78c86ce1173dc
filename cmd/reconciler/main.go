// Command reconciler resolves unknown operations and recovers expired leases and claims. See
// package reconciler.
//
// To link workflows or adapters of your own, write a main like this one; see
// package runner.
package main

import (
	"os"

	"github.com/leasehold/leasehold/pkg/runner"
)

func main() { os.Exit(runner.Reconciler(runner.Builtins())) }
