// Package wiretest provides a certificate authority, an HTTP proxy and reserved ports for tests.
// The proxy listens on loopback and can inject faults.
package wiretest
