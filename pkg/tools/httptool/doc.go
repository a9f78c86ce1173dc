// Package httptool provides the configurable adapter for HTTP APIs. See
// docs/reference/tools/http.md.
//
// Each call sends at most one request, by default with the stored body unchanged.
// Rules and the status code classify the response. Timeouts, lost connections,
// server errors and redirects are unknown by default.
//
// Only sending processes read secrets. Secrets and access tokens are redacted from
// logs and stored data.
//
// The adapter trusts the remote service's responses. Protocols that need several
// requests per effect, other than polling, need a custom adapter.
package httptool
