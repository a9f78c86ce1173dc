package rules

import (
	"slices"

	"github.com/leasehold/leasehold/internal/tool/intentkey"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// The actions of a Field. Package datapolicy defines them for users.
const (
	actionEncrypt = "encrypt"
	actionOmit    = "omit-from-logs"
)

// Adoptable returns the data rules in force that a process has not configured, but can still apply ("adopt"). own has
// the process's configured rules. hasKeys says whether the process has the keysets that its role needs.
func Adoptable(inForce, own Tool, hasKeys bool) (adopted []Field) {
	for _, f := range inForce.Protected {
		if !own.satisfies(f) && (f.Action == actionOmit || hasKeys && f.EncryptsRequest() && !inForce.reserves(f) && !own.reserves(f)) {
			adopted = append(adopted, f)
		}
	}
	return adopted
}

// With returns t with further data rules.
func (t Tool) With(fields ...Field) Tool {
	t.Protected = slices.Concat(t.Protected, fields)
	return t
}

// EncryptedPointers returns the request fields that the rules encrypt.
func EncryptedPointers(fields []Field) (pointers []string) {
	for _, f := range fields {
		if f.EncryptsRequest() {
			pointers = append(pointers, f.Field)
		}
	}
	return pointers
}

// satisfies reports whether t has a data rule for f's field that is at least as strong as f. If f's action is
// actionOmit, which only keeps a value out of the log, any rule is strong enough. Mask and encrypt satisfy each other,
// because neither stores plain text.
func (t Tool) satisfies(f Field) bool {
	return slices.ContainsFunc(t.Protected, func(own Field) bool {
		return own.Part == f.Part && own.Field == f.Field && (f.Action == actionOmit || own.Action != actionOmit)
	})
}

// reserves reports whether f overlaps t's resource key, its intent or another encrypted field, which encrypting f would
// change.
func (t Tool) reserves(f Field) bool {
	return t.ResourceKey != "" && protocol.PointersOverlap(t.ResourceKey, f.Field) ||
		(t.IntentKey != "" || t.OnceWithinMS > 0) && intentkey.Overlaps(t.IntentKey, f.Field) ||
		slices.ContainsFunc(EncryptedPointers(t.Protected), func(other string) bool {
			return other != f.Field && protocol.PointersOverlap(other, f.Field)
		})
}
