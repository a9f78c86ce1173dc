package access

import (
	"crypto/rand"
	"crypto/subtle"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/crypto/argon2"
	"golang.org/x/crypto/bcrypt"
)

// The cost of a new hash: the second recommendation of RFC 9106, section 4, with one lane.
const (
	hashTime   = 3
	hashMemory = 64 << 10 // KiB
	hashSize   = 32
	saltSize   = 16
	maxMemory  = 1 << 20 // KiB; the limit for a configured hash
	maxTime    = 16
)

var errHash = errors.New("the password's hash must be argon2id ($argon2id$v=19$m=…,t=…,p=…$…) or bcrypt ($2b$…), as `leasehold console hash-password` prints it")

// HashPassword returns the argon2id hash of a password, for the configuration.
func HashPassword(password string) (string, error) {
	if len(password) < 12 || len(password) > 1024 {
		return "", errors.New("a password must have 12 to 1024 bytes")
	}
	salt := make([]byte, saltSize)
	_, _ = rand.Read(salt) // never fails
	return HashWithSalt(password, salt), nil
}

// HashWithSalt is HashPassword with a given salt, so that all replicas get the same hash of a
// password. With different hashes, one replica would refuse the sessions that another began.
func HashWithSalt(password string, salt []byte) string {
	key := argon2.IDKey([]byte(password), salt, hashTime, hashMemory, 1, hashSize)
	enc := base64.RawStdEncoding
	return fmt.Sprintf("$argon2id$v=%d$m=%d,t=%d,p=1$%s$%s", argon2.Version, hashMemory, hashTime,
		enc.EncodeToString(salt), enc.EncodeToString(key))
}

type argonHash struct {
	memory, time uint32
	lanes        uint8
	salt, key    []byte
}

func parseArgon(hash string) (h argonHash, ok bool) {
	parts := strings.Split(hash, "$")
	if len(parts) != 6 || parts[1] != "argon2id" || parts[2] != fmt.Sprintf("v=%d", argon2.Version) {
		return h, false
	}
	if n, err := fmt.Sscanf(parts[3], "m=%d,t=%d,p=%d", &h.memory, &h.time, &h.lanes); err != nil || n != 3 {
		return h, false
	}
	var errSalt, errKey error
	h.salt, errSalt = base64.RawStdEncoding.DecodeString(parts[4])
	h.key, errKey = base64.RawStdEncoding.DecodeString(parts[5])
	return h, errSalt == nil && errKey == nil && len(h.salt) >= 8 && len(h.key) >= 16 && len(h.key) <= 64 &&
		h.memory >= 8 && h.memory <= maxMemory && h.time >= 1 && h.time <= maxTime && h.lanes >= 1
}

func checkHash(hash string) error {
	if _, ok := parseArgon(hash); ok {
		return nil
	}
	if _, err := bcrypt.Cost([]byte(hash)); err == nil {
		return nil
	}
	return errHash
}

func verify(hash, password string) bool {
	if h, ok := parseArgon(hash); ok {
		got := argon2.IDKey([]byte(password), h.salt, h.time, h.memory, h.lanes, uint32(len(h.key)))
		return subtle.ConstantTimeCompare(got, h.key) == 1
	}
	return bcrypt.CompareHashAndPassword([]byte(hash), []byte(password)) == nil
}
