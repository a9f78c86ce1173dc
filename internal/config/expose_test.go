package config

import (
	"strings"
	"testing"
)

func TestExposingAnUnsafeToolIsAnError(t *testing.T) {
	t.Parallel()
	const (
		once   = "kind: http, config: {url: 'http://a', capabilities: {once_within: 1h}}"
		server = "kind: mcp, config: {server: {command: server}, capabilities: {once_within: 1h}}"
	)
	for entries, want := range map[string]string{
		"{name: a, expose: true, kind: http, config: {url: 'http://a'}}":                                                 "expose: needs once_within or read_only",
		"{name: a, expose: true, repeat: allow, kind: http, config: {url: 'http://a', capabilities: {read_only: true}}}": "repeat: a read-only tool",
		"{name: a, expose: true, repeat: always, " + once + "}":                                                          "never, approve or allow",
		"{name: a, repeat: allow, " + once + "}":                                                                         "needs expose: true",
		"{name: a, expose: maybe, " + once + "}":                                                                         "tools[0].expose",
		"{name: a.b, expose: true, " + once + "}, {name: a_b, expose: true, " + once + "}":                               "already has a tool named a_b",
		"{name: leasehold.wait, expose: true, " + once + "}":                                                             "already has a tool named leasehold_wait",
		"{name: " + strings.Repeat("a", 65) + ", expose: true, " + once + "}":                                            "at most 64",
		"{name: a, expose: true, input_schema: {type: array}, " + once + "}":                                             "must have the type object",
		"{name: a, expose: true, input_schema: {properties: {repeat_after: {}}}, " + once + "}":                          "repeat_after is reserved",
		"{name: fs.*, expose: true, " + server + "}":                                                                     "put it in overrides",
	} {
		if _, _, err := loadServer(t, "tools: ["+entries+"]"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", entries, err, want)
		}
	}
	cfg, _, err := loadServer(t, "tools: [{name: fs.*, "+server+", overrides: {write: {expose: true, repeat: approve}}}, "+
		"{name: a, expose: true, repeat: allow, "+once+"}]")
	if err != nil {
		t.Fatal(err)
	}
	printed, _ := cfg.EffectiveTools()
	if write, _ := cfg.Tool("fs.write"); !write.Expose || write.Repeat != "approve" || !strings.Contains(printed, "repeat: allow") {
		t.Errorf("%+v, printed as\n%s", write, printed)
	}
}
