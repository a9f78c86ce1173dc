// Package listing reads a remote service's paginated list of effects, for adapters that implement tools.Lister.
//
// Reading a list either completes or fails. A partial list would hide effects that exist, and an operator might then
// repeat them. Reading fails if a page has no array, a page repeats, or there are too many pages. It also fails if the
// list has entries but none has a value at the configured location of the operation ID.
//
// The package assumes that the configured list includes every effect. It sends no requests: the adapter fetches the
// pages.
package listing
