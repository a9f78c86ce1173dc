// Package spec is an executable model of the protocol, and a checker that visits all of its states within bounds.
//
// README.md says in which order to read it, what it leaves out, and how to change a rule.
package spec
