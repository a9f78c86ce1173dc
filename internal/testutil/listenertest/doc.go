// Package listenertest abuses a listener as strangers do: with headers and bodies
// that never end or are too long, and with connections that nobody uses.
//
// It promises that each connection it opens is closed when the test ends, and that
// no wait is longer than [Limit].
package listenertest
