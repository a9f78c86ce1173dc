// Package listing reads a remote service's paginated list of effects, for adapters that implement tools.Lister.
//
// Reading a list either completes or fails. A partial list would hide effects that exist, and an operator might then repeat
// them. Reading fails if a page has no array, a page repeats, there are too many pages, or no entry has an operation ID at the
// configured location.
//
// The package assumes that the configured list includes every effect. It sends no requests: the adapter fetches the pages.
package listing
