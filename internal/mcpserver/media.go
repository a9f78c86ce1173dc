package mcpserver

import (
	"bytes"
	"encoding/json"
	"fmt"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/pkg/protocol"
)

// maxBlocks is the number of content blocks that may follow a reply's text.
const maxBlocks = 10

// detachMedia extracts the images, audio and embedded resources from a masked result. It returns the result with a
// placeholder for each item, and the first maxBlocks items as content blocks. An item whose data was masked cannot be
// decoded, and stays in the result.
func detachMedia(result json.RawMessage) (json.RawMessage, []mcp.Content) {
	if !bytes.Contains(result, []byte(`"mimeType"`)) && !bytes.Contains(result, []byte(`"uri"`)) {
		return result, nil
	}
	var blocks []mcp.Content
	textLeft := maxResultBytes
	rest, err := protocol.ReplaceEach(result, func(_ string, value json.RawMessage) (json.RawMessage, error) {
		var item struct {
			Type, MIMEType string
			Data           []byte
			Resource       mcp.ResourceContents
		}
		if value[0] != '{' {
			return nil, nil
		}
		d := json.NewDecoder(bytes.NewReader(value))
		d.UseNumber() // a resource's _meta may have a 64-bit id
		if d.Decode(&item) != nil {
			return nil, nil
		}
		var block mcp.Content
		switch hasData, r := item.MIMEType != "" && len(item.Data) > 0, &item.Resource; {
		case item.Type == "image" && hasData:
			block = &mcp.ImageContent{MIMEType: item.MIMEType, Data: item.Data}
		case item.Type == "audio" && hasData:
			block = &mcp.AudioContent{MIMEType: item.MIMEType, Data: item.Data}
		case item.Type == "resource" && r.URI != "" && (r.Text == "") != (len(r.Blob) == 0) && len(r.Text) <= textLeft:
			block = &mcp.EmbeddedResource{Resource: r}
			textLeft -= len(r.Text)
		default:
			return nil, nil
		}
		if len(blocks) == maxBlocks {
			return json.Marshal(fmt.Sprintf("[%s, not shown]", item.Type))
		}
		blocks = append(blocks, block)
		return json.Marshal(fmt.Sprintf("[%s, attachment %d]", item.Type, len(blocks)))
	})
	if err != nil {
		return result, nil
	}
	return rest, blocks
}
