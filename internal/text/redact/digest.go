package redact

import "regexp"

var digest = regexp.MustCompile(`(, (?:request|input) )[0-9a-f]{19}\b`)

// Digests masks the digests with which a replay mismatch describes a call or a child. A short hidden value could be guessed
// from one.
func Digests(text string) string { return digest.ReplaceAllString(text, "${1}"+Mark) }
