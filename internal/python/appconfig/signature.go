package appconfig

import (
	"encoding/json"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/tool/schemas"
)

// EntryDiffers reports whether the input_schema of an entry was printed from another signature than the function's.
// known is false if the schema is handwritten, or if it or the app is of a release without digests.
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
