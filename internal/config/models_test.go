package config

import (
	"strings"
	"testing"
	"time"

	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/httptool"
	"github.com/leasehold/leasehold/pkg/tools/mcptool"
)

func TestModelsAndToolDescriptionsAreRead(t *testing.T) {
	t.Parallel()
	c, err := Load(Options{File: write(t, `
models:
  - {name: main, base_url: "http://127.0.0.1:1/v1", model: small, timeout: 90s, params: {topK: 9007199254740993}}
tools:
  - {name: pay, kind: http, description: Pays., input_schema: {required: [cardNumber]}, data: {request: {/cardNumber: encrypt}}}
  - {name: files, kind: mcp}
`)})
	if err != nil {
		t.Fatal(err)
	}
	if m := c.Models[0]; m.Model != "small" || m.Timeout != 90*time.Second || string(m.Params.Fields()["topK"]) != "9007199254740993" {
		t.Errorf("%+v", m)
	}
	printed, err := c.EffectiveModels()
	again, loadErr := Load(Options{File: write(t, printed)})
	if err != nil || loadErr != nil || again.Models[0] != c.Models[0] {
		t.Errorf("printed as %s: %v, %v", printed, err, loadErr)
	}
	described, err := c.AgentTools([]tools.Factory{httptool.Factory(), mcptool.Factory()})
	pay := described["pay"]
	if err != nil || pay.Description != "Pays." || string(pay.InputSchema) != `{"required":["cardNumber"]}` || !pay.Encrypts || pay.Hides ||
		pay.SelfDescribing || !described["files"].SelfDescribing {
		t.Errorf("%+v, %v", described, err)
	}
	c.Tools[0].Name = "leasehold.describe"
	if _, err := c.AgentTools(nil); err == nil || !strings.Contains(err.Error(), "rename") {
		t.Errorf("a tool with the built-in name: %v", err)
	}
}

func TestModelErrorsNameTheKey(t *testing.T) {
	t.Parallel()
	const valid = `name: main, model: small, base_url: "http://127.0.0.1:1/v1"`
	for content, want := range map[string]string{
		`models: {name: main}`:                                                 "models",
		`models: [main]`:                                                       "models[0]",
		`models: [{name: main, base_url: "http://h"}]`:                         "models[0].model",
		`models: [{name: main, model: m, base_url: "h:1"}]`:                    "models[0].base_url",
		`models: [{name: main, model: m, base_url: "http://h?key=s3cr3t"}]`:    "models[0].base_url",
		`models: [{name: m, model: m, base_url: "http://h/chat/completions"}]`: "models[0].base_url",
		`models: [{` + valid + `}, {` + valid + `}]`:                           "models[1].name",
		`models: [{` + valid + `, api_key: s3cr3t}]`:                           "models[0].api_key",
		`models: [{` + valid + `, timeout: 30}]`:                               "models[0].timeout",
		`models: [{` + valid + `, context_tokens: 32}]`:                        "models[0].context_tokens",
		`models: [{` + valid + `, params: {stream: true}}]`:                    "models[0].params.stream",
		`models: [{` + valid + `, params: fast}]`:                              "models[0].params",
		`tools: [{name: pay, kind: http, input_schema: {type: thing}}]`:        "tools[0].input_schema",
	} {
		_, err := Load(Options{File: write(t, content)})
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "s3cr3t") {
			t.Errorf("%s: %v, want %s", content, err, want)
		}
	}
}
