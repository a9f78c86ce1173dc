// Package resend tests how soon the stock programs resend a call after an error, and what waits for its earlier attempts.
package resend
