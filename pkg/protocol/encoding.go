package protocol

// RequestEncoding says how an operation's request is written for its tool. The zero value means the canonical form. The
// worker stores the encoding in the operation's capability snapshot, so that a resend has the bytes of the first
// attempt, even after an upgrade. The request's digest covers the canonical form, whatever the encoding.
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
