// Package clients installs the Python and TypeScript clients outside the checkout, and runs their
// tests against real processes. Run it with `make test-clients`.
package clients
