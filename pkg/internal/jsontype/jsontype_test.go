package jsontype_test

import (
	"encoding/json"
	"errors"
	"reflect"
	"testing"

	"github.com/leasehold/leasehold/pkg/internal/jsontype"
)

type box[T any] struct{ Item T }

type line struct {
	Cents int `json:"cents"`
}

type Base struct {
	*Base
	ID     int
	Hidden int
}

type order struct {
	Base
	Hidden  int
	Lines   []*line
	ByEmail map[string]line
	Totals  map[string]map[string]int
	Odd     line `json:"a.b/c"`
}

// The wanted texts of both tests are what programs built with Go 1.26 have stored.
func TestName(t *testing.T) {
	t.Parallel()
	for want, of := range map[string]reflect.Type{
		"map[string]json.RawMessage":                  reflect.TypeFor[map[string]json.RawMessage](),
		"jsontype_test.box[encoding/json.RawMessage]": reflect.TypeFor[box[json.RawMessage]](),
	} {
		if got := jsontype.Name(of); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestKeepStructFields(t *testing.T) {
	t.Parallel()
	for data, want := range map[string]string{
		`[]`:                             "",
		`{"id": ""}`:                     "Base.ID",
		`{"Hidden": ""}`:                 "Hidden",
		`{"lines": [{}, {"CENTS": ""}]}`: "Lines.cents",
		`{"Lines": [1]}`:                 "Lines",
		`{"ByEmail": {"ann@example.com": {"cents": ""}}}`: "ByEmail.cents",
		`{"ByEmail": {"": {"cents": ""}}}`:                "ByEmail.cents",
		`{"ByEmail": {"ann@example.com": 1}}`:             "ByEmail",
		`{"Totals": {"a": {"b": ""}}}`:                    "Totals",
		`{"a.b/c": {"cents": ""}}`:                        "a.b/c.cents",
	} {
		err := jsontype.KeepStructFields(json.Unmarshal([]byte(data), new(order)), reflect.TypeFor[*order]())
		if e, ok := errors.AsType[*json.UnmarshalTypeError](err); !ok || e.Field != want {
			t.Errorf("%s: got %v, want the field %q", data, err, want)
		}
	}
}
