// Package listenertest checks an HTTP server's limits with idle connections and with endless or
// oversized headers and bodies.
//
// It closes each of its connections when the test ends, and never waits longer than [Limit].
package listenertest
