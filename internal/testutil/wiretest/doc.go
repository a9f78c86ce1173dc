// Package wiretest has what stands between a tool's client and its remote, for
// tests: an authority that issues certificates, and a proxy. Both are real and
// listen on loopback; the proxy can be told to misbehave.
package wiretest
