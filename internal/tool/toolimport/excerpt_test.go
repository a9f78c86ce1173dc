package toolimport_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/leasehold/leasehold/internal/tool/toolimport"
)

func TestUnusedFlawDoesNotRefuseAnOperation(t *testing.T) {
	t.Parallel()
	for name, a := range map[string]api{
		"schema":          {schemas: "A: {required: true}"},
		"duplicate":       {schemas: "A: {}, A: {}"},
		"security scheme": {scheme: "[1]"},
		"response":        {operation: `responses: {200: {$ref: "@A"}, 400: 7}`, schemas: "A: {type: object}"},
		"annotations":     {operation: "tags: 1, description: {$ref: intro.yaml}, " + body("{xml: 1, examples: {a: 1}}")},
		"media type":      {operation: "requestBody: {content: {application/json: {}, text/xml: {schema: 1}}}"},
		"newer version":   {version: "3.2.0"},
	} {
		if _, err := a.convert(t, toolimport.Options{}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestReferencesLeadOnlyIntoTheDocumentsFolder(t *testing.T) {
	t.Parallel()
	folder := t.TempDir()
	if err := os.CopyFS(folder, fstest.MapFS{
		"outside.yaml":  {Data: []byte("get: {}")},
		"api/link.yaml": {Data: []byte("../outside.yaml"), Mode: os.ModeSymlink},
		"api/api.yaml": {Data: []byte(`{openapi: 3.0.3, x-types: {A: {maximum: 7}},
  paths: {/a: {post: {$ref: parts/op.yaml}}, /b: {$ref: ../outside.yaml}, /c: {$ref: link.yaml}}}`)},
		"api/parts/op.yaml":       {Data: []byte("operationId: op\n" + body(`{$ref: "my%20types.json#/A"}`))},
		"api/parts/my types.json": {Data: []byte(`{"A": {"properties": {"next": {"$ref": "#/A"}, "n": {"$ref": "../api.yaml#/x-types/A"}}}}`)},
	}); err != nil {
		t.Fatal(err)
	}
	doc := must(toolimport.Load(filepath.Join(folder, "api/api.yaml")))
	section, err := doc.Import([]string{"op"}, toolimport.Options{BaseURL: "https://a.example"})
	if !strings.Contains(string(section), "maximum: 7") || len(doc.Operations) != 1 || len(doc.Unread) != 2 {
		t.Errorf("%v; listed %v, unread %q\n%s", err, doc.Operations, doc.Unread, section)
	}
}

func TestDoublingSchemaIsRefused(t *testing.T) {
	t.Parallel()
	a := api{operation: body(`{$ref: "@S0"}`), schemas: "S30: {}"}
	for i := range 30 {
		a.schemas += fmt.Sprintf(`, S%d: {allOf: [{$ref: "@S%d"}, {$ref: "@S%[2]d"}]}`, i, i+1)
	}
	if _, err := a.convert(t, toolimport.Options{}); err == nil || !strings.Contains(err.Error(), "exceeds the limit") {
		t.Errorf("got %v", err)
	}
}
