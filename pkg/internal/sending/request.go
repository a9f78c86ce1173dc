package sending

// AttentionDigest is the reason for manual review when the stored request differs from the planned
// one. Only an operator can decide which one was intended.
const AttentionDigest = "the stored request does not match its digest"

// Corrupt returns the verdict for an operation that toolcall.NewRequest rejected.
func Corrupt(err error) Verdict {
	v := forCall.skip("not sent: " + err.Error())
	v.Attention = AttentionDigest
	return v
}
