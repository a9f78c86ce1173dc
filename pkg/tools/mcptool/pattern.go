package mcptool

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/pkg/tools"
)

// configurePattern implements tools.Factory.Pattern.
func configurePattern(cfg *Config, tool string) error {
	var errs []error
	if cfg.Tool != "" {
		errs = append(errs, errors.New("tool: cannot be set, because each tool of a whole server has the server's name for it"))
	}
	if tool == "" && (cfg.Query != nil || cfg.List != nil) {
		errs = append(errs, errors.New("query and list describe one tool: put them in its override"))
	}
	cfg.inPattern, cfg.Tool = true, tool
	return errors.Join(errs...)
}

// remoteName returns the server's name for the tool of a request.
func (a *adapter) remoteName(req tools.Request) string {
	_, name, _ := strings.Cut(req.Tool, ".")
	return cmp.Or(a.cfg.Tool, name)
}

// withImages adds the member "$images" to doc, a tool's result, so that an agent's model sees the images in content. It
// skips images that doc already contains. Only tools served by a pattern get this member, because workflows decode the
// results of other tools into their own types.
func withImages(doc json.RawMessage, content []mcp.Content) json.RawMessage {
	images := slices.DeleteFunc(slices.Clone(content), func(c mcp.Content) bool {
		image, ok := c.(*mcp.ImageContent)
		return !ok || bytes.Contains(doc, base64.StdEncoding.AppendEncode(nil, image.Data))
	})
	var members map[string]json.RawMessage
	if len(images) == 0 || json.Unmarshal(doc, &members) != nil || members == nil || members["$images"] != nil {
		return doc
	}
	members["$images"], _ = json.Marshal(images) // they were decoded from JSON
	doc, _ = json.Marshal(members)
	return doc
}
