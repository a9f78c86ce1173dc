package mcpserver

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/leasehold/leasehold/internal/config"
	"github.com/leasehold/leasehold/internal/control"
	"github.com/leasehold/leasehold/internal/tool/schemas"
	"github.com/leasehold/leasehold/pkg/protocol"
)

// repeatSchema is the schema of config.RepeatArgument, with which a model repeats a call on purpose. It allows null, because a model in
// strict mode must send every property. It uses anyOf, because AutoGen loads no tool if a property has a list of types.
const repeatSchema = `{"anyOf":[{"type":"string"},{"type":"null"}],"description":"Omit this normally. ` +
	`To do the same action once more on purpose, give the receipt of the call that succeeded."}`

const callSchema = `{"type":"object","properties":{"call":{"type":"string","description":"The member call of an earlier reply."}},"required":["call"]}`

type object map[string]json.RawMessage

// appendMember adds a member to the end of an encoded object. It may overwrite the bytes of encoded.
func appendMember(encoded json.RawMessage, name string, value json.RawMessage) json.RawMessage {
	encoded = bytes.TrimSpace(encoded[:len(encoded)-1])
	if len(encoded) > 1 {
		encoded = append(encoded, ',')
	}
	quoted, _ := json.Marshal(name) // a string
	return fmt.Appendf(encoded, "%s:%s}", quoted, value)
}

// tool is an exposed tool.
type tool struct {
	control.Tool

	listed *mcp.Tool
	// schema is nil if the arguments are not checked here.
	schema *schemas.Schema
	// remote is nil unless the schema comes from the tool's server.
	remote *description
}

func newTool(t control.Tool) (_ *tool, err error) {
	exposed := &tool{Tool: t, listed: listing(t)}
	if t.InputSchema != nil {
		exposed.schema, err = schemas.Compile(t.InputSchema)
	} else if t.SelfDescribing {
		exposed.remote = &description{}
	}
	return exposed, err
}

// listing returns a tool's entry in the MCP tool list. It keeps the order of the schema's properties,
// because a model writes its arguments in that order.
func listing(t control.Tool) *mcp.Tool {
	schema := object{}
	_ = json.Unmarshal([]byte(cmp.Or(string(schemas.WithoutSignature(t.InputSchema)), `{"additionalProperties":true}`)), &schema) // the callers check it
	// Always set "type" and "properties". Clients refuse the whole tool list if one schema lacks either.
	schema["type"] = json.RawMessage(`"object"`)
	if !bytes.HasPrefix(schema["properties"], []byte("{")) {
		schema["properties"] = json.RawMessage("{}")
	}
	if mayRepeat(t) {
		schema["properties"] = appendMember(schema["properties"], config.RepeatArgument, json.RawMessage(repeatSchema))
	}
	return &mcp.Tool{
		Name: config.ExposedName(t.Name), Description: t.Description, InputSchema: schema,
		Annotations: &mcp.ToolAnnotations{ReadOnlyHint: t.Capabilities.ReadOnly, IdempotentHint: true},
	}
}

func mayRepeat(t control.Tool) bool {
	return t.Repeat == config.RepeatApprove || t.Repeat == config.RepeatAllow
}

func waitTool() *mcp.Tool {
	return &mcp.Tool{
		Name: config.WaitTool, InputSchema: json.RawMessage(callSchema), Annotations: &mcp.ToolAnnotations{ReadOnlyHint: true},
		Description: "Wait a few seconds for a call that is pending, awaiting approval or unknown, and get its status and result. It starts nothing.",
	}
}

func cancelTool() *mcp.Tool {
	return &mcp.Tool{
		Name: config.CancelTool, InputSchema: json.RawMessage(callSchema), Annotations: &mcp.ToolAnnotations{IdempotentHint: true},
		Description: "Withdraw a call that has not been sent yet. It cannot undo a call that was sent.",
	}
}

// parse checks a call's arguments. It moves config.RepeatArgument, which names an earlier call to repeat, from them to RepeatAfter.
func (t *tool) parse(raw json.RawMessage) (control.CallRequest, error) {
	r := control.CallRequest{Tool: t.Name}
	arguments, err := parseObject(raw)
	if err != nil {
		return r, err
	}
	if receipt := arguments[config.RepeatArgument]; receipt != nil && json.Unmarshal(receipt, &r.RepeatAfter) != nil {
		return r, invalid(config.RepeatArgument, "must be a string")
	}
	r.RepeatAfter = strings.TrimSpace(r.RepeatAfter)
	delete(arguments, config.RepeatArgument)
	r.Arguments, _ = json.Marshal(arguments) // its members are JSON
	if t.schema == nil {
		return r, nil
	}
	if err := schemas.Check(t.schema, r.Arguments); err != nil {
		return r, invalid("arguments", err.Error())
	}
	return r, nil
}

// parseCall reads the arguments of the two built-in tools.
func parseCall(raw json.RawMessage) (call string, err error) {
	arguments, err := parseObject(raw)
	if err == nil && (json.Unmarshal(arguments["call"], &call) != nil || call == "") {
		err = invalid("call", "must be the member call of an earlier reply")
	}
	return call, err
}

// parseObject refuses duplicate keys, which the schema and the tool might read differently.
func parseObject(raw json.RawMessage) (object, error) {
	arguments := object{}
	if len(raw) == 0 || string(raw) == "null" {
		return arguments, nil
	}
	canonical, err := protocol.Canonical(raw)
	if err != nil {
		return nil, invalid("arguments", err.Error())
	}
	if json.Unmarshal(canonical, &arguments) != nil {
		return nil, invalid("arguments", "must be an object")
	}
	return arguments, nil
}

func invalid(field, problem string) error {
	return &protocol.FieldError{Field: field, Err: errors.New(problem)}
}
