// Package datapolicy encrypts, masks or hides fields of a tool's requests, results
// and evidence.
//
// An encrypted field never appears in plain text in the database, logs or operator
// output. It is encrypted with a public key on entry. Only dispatchers and
// reconcilers decrypt it, and only into a request field that is also marked
// encrypt. Digests are stable across encryptions; see [protocol.Sealed]. Masking
// is irreversible.
//
// Policies do not cover a custom workflow's input, local step results or remote
// IDs. Exact copies of hidden values are redacted from the same call's response,
// but partial or re-encoded copies are not.
package datapolicy
