package schemas_test

import (
	"cmp"
	"testing"

	"github.com/leasehold/leasehold/internal/tool/schemas"
)

func TestRepairKeepsEveryValueAndInventsNone(t *testing.T) {
	t.Parallel()
	schema, err := schemas.CompileForGo([]byte(`{"$ref": "#/$defs/order", "$defs": {
	  "order": {"type": "object", "additionalProperties": false, "required": ["cents", "memo", "lines"], "properties": {
	    "cents": {"type": "integer"}, "memo": {"type": "string"}, "size": {"enum": ["small"]}, "clear": {"type": ["string", "null"]},
	    "lines": {"type": "array", "items": {"$ref": "#/$defs/line"}}, "gift": {"oneOf": [{"$ref": "#/$defs/line"}, {"type": "null"}]}}},
	  "line": {"type": "object", "additionalProperties": false, "properties": {"count": {"type": "integer"}}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	const strict, lenient = false, true
	const sound = `{"cents":9007199254740993,"lines":[],"memo":"m"`
	for name, c := range map[string]struct {
		lenient bool
		// want is empty if the value must stay as it is.
		value, want string
	}{
		"an optional null":       {strict, sound + `,"size":null}`, sound + `}`},
		"an allowed null":        {strict, `{"cents":1,"clear":null,"lines":[],"memo":"","size":null}`, `{"cents":1,"clear":null,"lines":[],"memo":""}`},
		"nested nulls":           {strict, `{"cents":1,"gift":{"count":null},"lines":[{"count":null}],"memo":""}`, `{"cents":1,"gift":{},"lines":[{}],"memo":""}`},
		"a required null":        {lenient, `{"cents":null,"lines":[],"memo":"m"}`, ""},
		"a null in a list":       {lenient, `{"cents":1,"lines":[null],"memo":"m"}`, ""},
		"an extra, strictly":     {strict, sound + `,"why":1}`, ""},
		"an extra null":          {strict, sound + `,"why":null}`, sound + `}`},
		"an extra":               {lenient, sound + `,"why":1}`, sound + `}`},
		"another case":           {lenient, sound + `,"Size":"small"}`, ""},
		"another spelling":       {lenient, sound + `,"cl-ear":"all"}`, ""},
		"a wrapped property":     {lenient, sound + `,"options":{"size":"small"}}`, ""},
		"a misspelt text":        {lenient, `{"cents":1,"lines":[],"nemo":"m"}`, ""},
		"a write's missing text": {strict, `{"cents":1,"lines":[]}`, ""},
		"a read's text and list": {lenient, `{"cents":1}`, `{"cents":1,"lines":[],"memo":""}`},
		"a missing number":       {lenient, `{"lines":[],"memo":"m"}`, ""},
		"a wrong choice":         {lenient, sound + `,"size":"huge"}`, ""},
		"a wrong type":           {lenient, `{"cents":"1","lines":[],"memo":"m"}`, ""},
		"no JSON":                {lenient, `{"cents":`, ""},
	} {
		if got := schemas.Repair(schema, []byte(c.value), c.lenient); string(got) != cmp.Or(c.want, c.value) {
			t.Errorf("%s: got %s", name, got)
		}
	}
}
