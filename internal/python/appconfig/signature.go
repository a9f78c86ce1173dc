package appconfig

import (
	"encoding/json"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/tool/schemas"
)

// EntryDiffers reports whether an entry's input_schema was generated from a signature other than the function's current
// one. It compares the signature digests in inputSchema and t.InputSchema. Both results are false if either schema has
// no digest, as when it is handwritten or is in an older entry.
func (t Tool) EntryDiffers(inputSchema json.RawMessage) (differs, known bool) {
	own := schemas.Signature(t.InputSchema)
	printed := schemas.Signature(inputSchema)
	known = own != "" && printed != ""
	return known && own != printed, known
}

// keepsOldSchema reports an outdated schema in the file. AddTools does not replace it, because it may have handwritten constraints.
func (t Tool) keepsOldSchema(entry *yaml.Node) bool {
	comment, _ := json.Marshal(map[string]string{"$comment": get(entry, "input_schema", "$comment").Value})
	differs, _ := t.EntryDiffers(comment)
	return differs
}
