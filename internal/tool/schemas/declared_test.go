package schemas_test

import (
	"strings"
	"testing"

	"github.com/leasehold/leasehold/internal/tool/schemas"
)

func wantPointer(t *testing.T, value string, err error, pointer string) {
	t.Helper()
	if (err == nil) != (pointer == "") || err != nil && !strings.Contains(err.Error(), "'"+pointer+"'") {
		t.Errorf("%s: error %v, want one at %q", value, err, pointer)
	}
}

func TestUndeclaredMemberIsFoundAtAnyDepth(t *testing.T) {
	t.Parallel()
	const schema = `{"$defs": {"disk": {"properties": {"id": {"pattern": "(?!x)"}, "spare": {"$ref": "#/$defs/disk"}}}, "loop": {"$ref": "#/$defs/loop"}},
	  "properties": {"disks": {"items": {"$ref": "#/$defs/disk"}}, "boot": {"anyOf": [{"$ref": "#/$defs/disk"}, {"type": "null"}]},
	    "named": {"additionalProperties": {"$ref": "#/$defs/disk"}}, "both": {"allOf": [{"$ref": "#/$defs/disk"}, {"properties": {"size": {}}}]},
	    "tags": {"type": "object", "properties": {}}, "open": {"properties": {"id": {}}, "additionalProperties": true},
	    "any": true, "loop": {"$ref": "#/$defs/loop"}, "elsewhere": {"$ref": "urn:other"}}}`
	for value, pointer := range map[string]string{
		`{"dry_run":true}`:                     "/dry_run",
		`{"disks":[{"id":"a"},{"keep":true}]}`: "/disks/1/keep",
		`{"boot":{"spare":{"keep":true}}}`:     "/boot/spare/keep",
		`{"named":{"a":{"keep":true}}}`:        "/named/a/keep",

		`{"dry_run":null,"disks":[{"id":"a"}],"both":{"id":"a","size":1}}`:                       "",
		`{"tags":{"a":1},"open":{"a":{"b":1}},"any":{"a":1},"loop":{"a":1},"elsewhere":{"a":1}}`: "",
		`{"dry_run":`: "",
	} {
		wantPointer(t, value, schemas.CheckDeclared([]byte(schema), []byte(value)), pointer)
	}
	for schema, pointer := range map[string]string{`{"properties":{}}`: "/dry_run", `{"type":"object"}`: "", ``: ""} {
		wantPointer(t, schema, schemas.CheckDeclared([]byte(schema), []byte(`{"dry_run":true}`)), pointer)
	}
}

type panicking int8

func (*panicking) UnmarshalJSON([]byte) error { panic("a user's method was called") }

func TestOnlyAnIntegerOutsideItsRangeOverflows(t *testing.T) {
	t.Parallel()
	type order struct {
		Count uint8 `json:"count"`
		Lines []map[string]*int16
		Cents int64
		Own   panicking
	}
	for value, pointer := range map[string]string{
		`{"count":-1}`:                        "/count",
		`{"Cents":"a wrapper's","count":256}`: "/count",
		`{"lines":[{"a":-32769}]}`:            "/lines/0/a",
		`{"Cents":9223372036854775808}`:       "/Cents",

		`{"count":255,"Lines":[{"a":-32768,"b":null}],"Cents":9223372036854775807}`: "",
		`{"count":1.5,"Cents":"1","Own":999,"other":-1}`:                            "",
	} {
		wantPointer(t, value, schemas.CheckRanges[order]([]byte(value)), pointer)
	}
}
