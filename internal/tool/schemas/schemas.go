// Package schemas checks JSON against a JSON Schema, with errors of one line that a model or a user can act on.
package schemas

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

const maxErrorBytes = 1900

// Schema is a compiled schema.
type Schema = jsonschema.Schema

// Compile refuses a schema with external references.
func Compile(schema json.RawMessage) (*Schema, error) {
	return compile(jsonschema.NewCompiler(), schema)
}

func compile(c *jsonschema.Compiler, schema json.RawMessage) (*Schema, error) {
	const url = "urn:schema"
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(schema))
	if err != nil {
		return nil, fmt.Errorf("is not JSON: %w", err)
	}
	c.UseLoader(jsonschema.SchemeURLLoader{}) // the default one reads local files
	if err := c.AddResource(url, doc); err != nil {
		return nil, err
	}
	compiled, err := c.Compile(url)
	if invalid, ok := errors.AsType[*jsonschema.SchemaValidationError](err); ok {
		err = invalid.Err
	}
	if err != nil {
		return nil, fmt.Errorf("is not a valid JSON Schema: %s", describeViolation(err))
	}
	return compiled, nil
}

// Check validates a JSON document. The error names each field that does not fit, and may quote values.
func Check(schema *Schema, value []byte) error {
	doc, err := jsonschema.UnmarshalJSON(bytes.NewReader(value))
	if err == nil {
		err = schema.Validate(doc)
	}
	if err != nil {
		return errors.New(describeViolation(err))
	}
	return nil
}

// describeViolation joins the causes of a validation error into one line.
func describeViolation(err error) string {
	invalid, ok := errors.AsType[*jsonschema.ValidationError](err)
	if !ok || len(invalid.Causes) == 0 {
		return err.Error()
	}
	causes := make([]string, len(invalid.Causes))
	for i, cause := range invalid.Causes {
		causes[i] = describeViolation(cause)
	}
	return joinCauses(causes)
}

func joinCauses(causes []string) string {
	text := strings.Join(causes, "; ")
	if len(text) > maxErrorBytes {
		return strings.ToValidUTF8(text[:maxErrorBytes], "") + " …"
	}
	return text
}
