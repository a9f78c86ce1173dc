package protocol

// RequestEncoding says how an operation's request is written for its tool. The
// worker stores it in the operation's capability snapshot, so that a resend has
// the bytes of the first attempt, even after an upgrade. The digest always covers
// the canonical form, which the zero value stands for.
type RequestEncoding struct {
	// PlainIntegers applies [PlainIntegers].
	PlainIntegers bool `json:"plain_integers,omitempty"`
}

// Encode returns the bytes to send for a canonical request.
func (e RequestEncoding) Encode(canonical []byte) ([]byte, error) {
	if e.PlainIntegers {
		return PlainIntegers(canonical)
	}
	return canonical, nil
}
