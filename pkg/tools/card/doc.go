// Package card renders an operation for manual review: a one-sentence summary and
// a link to the remote service.
//
// Values are escaped and cannot change the link's host. Callers must mask requests
// first. The package does not check that the linked page exists.
package card
