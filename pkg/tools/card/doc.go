// Package card words what a person is shown of an operation: one sentence about its
// effect, and where to look it up.
//
// It promises that no value escapes from its place in an address, and that an address
// leads to where the configuration says, over https. It is given documents that are
// masked already (internal/control), and says that a value is hidden where it is.
//
// It does not promise that a look-up finds anything: what stands there is the tool's.
package card
