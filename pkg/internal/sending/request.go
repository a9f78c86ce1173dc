package sending

// AttentionDigest is the reason for manual review when the stored request does not match the digest that was computed at its
// registration. Only an operator can decide which request was intended.
const AttentionDigest = "the stored request does not match its digest"

// Corrupt returns the verdict for an operation that toolcall.NewRequest rejected.
func Corrupt(err error) Verdict {
	v := forCall.skip("not sent: " + err.Error())
	v.Attention = AttentionDigest
	return v
}
