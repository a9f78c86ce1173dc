package schemas

import (
	"encoding/json"
	"strings"
)

// A Python app puts the digest of a function's signature into the $comment of its schema, which every release accepts.
const signaturePrefix = "leasehold-signature:"

// Signature returns the digest of the Python function signature from which a schema was generated. It is empty for a
// handwritten schema.
func Signature(schema json.RawMessage) string {
	var root struct {
		Comment string `json:"$comment"`
	}
	_ = json.Unmarshal(schema, &root) // a schema may be absent, or a boolean
	if digest, printed := strings.CutPrefix(root.Comment, signaturePrefix); printed {
		return digest
	}
	return ""
}

// WithoutSignature returns a schema as a model sees it. Some providers refuse a keyword that they do not know.
func WithoutSignature(schema json.RawMessage) json.RawMessage {
	if Signature(schema) == "" {
		return schema
	}
	members := membersOf(schema)
	delete(members, "$comment")
	return Encode(members, keysInOrder(schema)...)
}
