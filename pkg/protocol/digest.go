package protocol

import (
	"crypto/sha256"
	"encoding/hex"
)

// Digest returns the SHA-256 of a canonical request in lower-case hex. It excludes
// the ciphertext of [Sealed] values, which changes with each encryption.
func Digest(canonical []byte) string {
	sum := sha256.Sum256(digestForm(canonical))
	return hex.EncodeToString(sum[:])
}

// DigestRequest returns the canonical form of raw and its digest. The canonical
// form is what is stored and sent.
func DigestRequest(raw []byte) (canonical []byte, digest string, err error) {
	canonical, err = Canonical(raw)
	if err != nil {
		return nil, "", err
	}
	return canonical, Digest(canonical), nil
}
