// Package sendonce sends an HTTP request at most once and reports whether any of
// it was sent.
//
// [Client.Do] uses one connection and never redirects or replays. In contrast,
// [http.Client] replays requests that have an Idempotency-Key or that an HTTP/2
// peer refused. [Client.HTTPClient] gives an SDK the same guarantee.
//
// Exchange.Sent is false only if no byte of the request reached the operating
// system. Proxy tunnel setup does not count. The context is checked below TLS
// before every write, and a partly written request is reset.
//
// # Limitations
//
//   - A process frozen between that check and the system call can still send late.
//   - The kernel can deliver written bytes late. On Linux, Options.Unacked limits
//     this.
//   - A proxy or load balancer can repeat the request.
package sendonce
