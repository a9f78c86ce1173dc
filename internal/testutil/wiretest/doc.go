// Package wiretest provides a certificate authority and an HTTP proxy for tests of tool clients.
// The proxy listens on loopback and can inject faults.
package wiretest
