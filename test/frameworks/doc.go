// Package frameworks tests unmodified Go agent frameworks with real processes, a scripted model and a mock service.
// The service has no idempotency key, so its log shows each repeated call. `make test-frameworks` runs the tests.
//
// Each framework has a module of its own, which keeps its dependencies out of the root module. The module's program
// is the leasehold command with the workflow of internal/billing. Its own test, which `make test-matrix` runs with the
// race detector, looks for leaked goroutines.
package frameworks
