// Package listing reads a remote service's paginated list of effects, for adapters that implement
// tools.Lister.
//
// A list is either read completely or fails. It fails if a page has no array, a page repeats, there
// are too many pages, or no entry has an operation ID at the configured location. A missing effect
// would look as if it had not happened, and an operator might resend it.
//
// The package trusts the configuration that the service's list is complete. It sends no requests:
// the adapter fetches the pages.
package listing
