// Command schemas prints the part of the OpenAPI document from which the clients' types are generated.
// It adds the schemas of a plan. Run it in the folder clients.
package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"regexp"
	"strings"

	"github.com/leasehold/leasehold/internal/access"
	"github.com/leasehold/leasehold/internal/api"
	"github.com/leasehold/leasehold/internal/control"
)

// routes are those whose requests and responses the clients expose.
var routes = []string{
	"post /tasks", "post /tasks/{id}/signals", "post /tasks/{id}/cancel",
	"get /tasks/{id}/result", "get /tasks/{id}/stream", "get /tasks/{id}/values/{name}",
	"post /schedules", "get /schedules/{name}", "post /schedules/{name}/update",
}

// listed are the types that the clients expose without the rest of their routes, such as the pages of a list.
const listed = `["#/components/schemas/TaskView", "#/components/schemas/Approval", "#/components/schemas/BulkItem",
  "#/components/schemas/TriggeredTask"]`

var reference = regexp.MustCompile(`"#/components/schemas/([^"]+)"`)

type document struct {
	OpenAPI    string                                `json:"openapi"`
	Info       json.RawMessage                       `json:"info"`
	Paths      map[string]map[string]json.RawMessage `json:"paths"`
	Components struct {
		Schemas map[string]json.RawMessage `json:"schemas"`
	} `json:"components"`
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run() error {
	a, err := api.New(api.Options{
		Control: control.New(nil, control.Options{}),
		Who:     func(*http.Request) (access.Person, bool) { return access.Person{}, false },
	})
	if err != nil {
		return err
	}
	raw, err := a.OpenAPI()
	if err != nil {
		return err
	}
	var doc document
	if err := json.Unmarshal(raw, &doc); err != nil {
		return err
	}
	used := map[string]json.RawMessage{}
	for _, route := range routes {
		method, path, _ := strings.Cut(route, " ")
		operation, ok := doc.Paths[api.Prefix+path][method]
		if !ok {
			return fmt.Errorf("the API has no route %s", route)
		}
		doc.collect(operation, used)
	}
	doc.collect(json.RawMessage(listed), used)
	if err := addPlan(used); err != nil {
		return fmt.Errorf("describe a plan: %w", err)
	}
	clear(doc.Paths)
	doc.Components.Schemas = used
	return json.NewEncoder(os.Stdout).Encode(doc)
}

// collect adds the schemas that text refers to, directly or not.
func (d document) collect(text json.RawMessage, used map[string]json.RawMessage) {
	for _, m := range reference.FindAllStringSubmatch(string(text), -1) {
		if name := m[1]; used[name] == nil {
			used[name] = d.Components.Schemas[name]
			d.collect(used[name], used)
		}
	}
}
