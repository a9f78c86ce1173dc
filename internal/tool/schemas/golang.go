package schemas

import (
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"time"

	"github.com/santhosh-tekuri/jsonschema/v6"
	"github.com/santhosh-tekuri/jsonschema/v6/kind"
)

// CompileForGo is Compile for a schema that was generated from a Go type. It also refuses what JSON Schema allows, but
// encoding/json cannot decode: a string in another format, such as "tomorrow" for a time, and an integer such as 1.0 or 1e30.
func CompileForGo(schema json.RawMessage) (*Schema, error) {
	c := jsonschema.NewCompiler()
	c.AssertFormat()
	c.AssertVocabs()
	c.RegisterVocabulary(&jsonschema.Vocabulary{URL: "urn:go-integer", Compile: compileGoInteger})
	c.RegisterFormat(&jsonschema.Format{Name: "date-time", Validate: checkGoTime})
	return compile(c, schema)
}

// checkGoTime refuses a leap second and a lower-case T or Z too, which RFC 3339 allows.
func checkGoTime(value any) error {
	if text, isText := value.(string); isText && new(time.Time).UnmarshalText([]byte(text)) != nil {
		return errors.New("write it as 2006-01-02T15:04:05Z")
	}
	return nil
}

func compileGoInteger(_ *jsonschema.CompilerContext, schema map[string]any) (jsonschema.SchemaExt, error) {
	types, isList := schema["type"].([]any)
	if !isList {
		types = append(types, schema["type"])
	}
	if slices.Contains(types, "integer") && !slices.Contains(types, "number") {
		return goInteger{}, nil
	}
	return nil, nil
}

// goInteger accepts a number only if it is written as an integer of 64 bits.
type goInteger struct{}

func (goInteger) Validate(ctx *jsonschema.ValidatorContext, value any) {
	number, isNumber := value.(json.Number)
	_, signed := number.Int64()
	_, unsigned := strconv.ParseUint(number.String(), 10, 64)
	if isNumber && signed != nil && unsigned != nil {
		ctx.AddError(&kind.Type{Got: "number", Want: []string{"integer"}})
	}
}
