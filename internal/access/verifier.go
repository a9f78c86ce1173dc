package access

import (
	"context"
	"errors"
	"runtime/debug"
)

// maxSignIns bounds the sign-ins that wait for a password check.
const maxSignIns = 32

var errBusy = errors.New("too many simultaneous sign-ins")

// verifier checks one password at a time, because an argon2id hash takes 64 MiB by default.
type verifier struct{ admitted, running chan struct{} }

func newVerifier() verifier {
	return verifier{admitted: make(chan struct{}, maxSignIns), running: make(chan struct{}, 1)}
}

func (v verifier) verify(ctx context.Context, hash, password string) (bool, error) {
	select {
	case v.admitted <- struct{}{}:
		defer func() { <-v.admitted }()
	default:
		return false, errBusy
	}
	select {
	case v.running <- struct{}{}:
		defer func() { <-v.running }()
	case <-ctx.Done():
		return false, ctx.Err()
	}
	if _, ok := parseArgon(hash); ok {
		defer debug.FreeOSMemory() // otherwise the next check allocates before this one's memory is freed
	}
	return verify(hash, password), nil
}
