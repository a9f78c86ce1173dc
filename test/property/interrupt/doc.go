// Package interrupt races a user's interrupts against approvals, sends and takeovers, in generated conversations.
// SEED chooses other conversations.
package interrupt
