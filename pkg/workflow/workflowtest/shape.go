package workflowtest

import (
	"encoding/json"

	"github.com/leasehold/leasehold/internal/engine"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// WriterShape mirrors the SQL function read_writer_shape.
func (b backend) WriterShape(child protocol.TaskID) ([]string, error) {
	switch {
	case child != "":
		return b.child(child).line().shape("result"), nil
	case len(b.lines) > 1:
		return append(b.lines[len(b.lines)-2].shape("next", "input"), engine.ContinuedMark), nil
	}
	return b.inputShape, nil
}

// shape returns the fields that the journal has under the first of the names, or nil.
func (l *line) shape(names ...string) (fields []string) {
	for _, name := range names {
		for _, entry := range l.state.Journal {
			var rec struct{ Shapes map[string][]string }
			if json.Unmarshal(entry.Payload, &rec) == nil && rec.Shapes[name] != nil {
				fields = rec.Shapes[name]
			}
		}
		if fields != nil {
			break
		}
	}
	return fields
}
