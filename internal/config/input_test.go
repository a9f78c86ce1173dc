package config

import (
	"encoding/json"
	"strings"
	"testing"
	"time"
)

func TestLoadAcceptsDaysMergeKeysAndByteOrderMarks(t *testing.T) {
	t.Parallel()
	c, err := Load(Options{
		File: write(t, "\ufeffretention: {rules: [after=14d]}\ntools:\n"+
			"- &base {name: a, kind: fake, slots: 07, card: {decide_within: 2d}}\n- {<<: *base, name: b}\n---\n"),
		Environ: []string{"LEASEHOLD_CONSOLE_SESSION_LIFETIME=7d"},
		Set:     []string{"database.dsn_file=" + write(t, "\ufeffdbname=x\r\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	const day = 24 * time.Hour
	if rules, _ := c.Retention.Parsed(); rules[0].After != 14*day || c.Console.SessionLifetime != 7*day {
		t.Errorf("rules %v, session lifetime %s", rules, c.Console.SessionLifetime)
	}
	if b := c.Tools[1]; b.Name != "b" || b.Slots != 7 || b.Card.DecideWithin != 2*day {
		t.Errorf("merged tool: %+v", b)
	}
	if dsn, err := c.Database.ResolveDSN(RoleWorker); dsn.Reveal() != "dbname=x" {
		t.Errorf("dsn %q, %v", dsn.Reveal(), err)
	}
	if secret, err := (SecretSource{File: c.Database.DSNFile}).read(); secret != "dbname=x" {
		t.Errorf("callback secret %q, %v", secret, err)
	}
}

func TestLoadAcceptsJSONEscapes(t *testing.T) {
	t.Parallel()
	c, err := Load(Options{File: write(t, `{"contract": {"witness_file": "\/\ud834\udd1e"}}`)})
	if err != nil || c.Contract.WitnessFile != "/𝄞" {
		t.Errorf("got %+v, %v", c, err)
	}
}

func TestAmbiguousValuesAreRefusedOnTheirLine(t *testing.T) {
	t.Parallel()
	const tool = "tools:\n- name: a\n  kind: fake\n  config: &c\n    url: x\n    "
	for _, c := range []struct{ text, want string }{
		{"\nreconciler: {batch: 020}", "reconciler.batch (f:2): 020 could be octal or decimal"},
		{tool + "codes: [1, 0400]", "tools.a.config.codes[1] (f:6): 0400 could be octal or decimal"},
		{tool + "capabilities: {intent_key: [a, /b]}", "tools[0].config (f:4): capabilities.intent_key on line 6 must list JSON Pointers, such as [/charge, /amount]"},
		{tool + "capabilities: {intent_key: []}", "tools[0].config (f:4): capabilities.intent_key on line 6 must list JSON Pointers, such as [/charge, /amount]"},
		{tool + "headers: {Debug: true}", "tools.a.config.headers.Debug (f:6): must be text; put it in quotes"},
		{tool + "headers: {Key: !env KEY}", `tools[0].config.headers.Key (f:6): unknown tag "!env"`},
		{tool + "nested: *c", "tools[0].config.nested (f:6): alias *c refers to a value that contains it"},
	} {
		if _, got := build1(t, c.text); len(got) != 1 || !strings.HasPrefix(got[0], c.want) {
			t.Errorf("got %q, want %s", got, c.want)
		}
	}
}

func TestToolSettingsKeepDigitsAndDates(t *testing.T) {
	t.Parallel()
	c, err := Load(Options{File: write(t, "tools: [{name: a, kind: k, config: "+
		"{version: 2031-05-06, exits: {3: x}, free: {a: [123456789012345678901234, 2031-05-06, 1.5, ~]}, more: 1}}]")})
	if err != nil {
		t.Fatal(err)
	}
	var settings struct {
		Version *string
		Exits   map[int]string
		Free    map[string]any
		Rest    map[string]any `yaml:",remain"`
	}
	if err := decodeSettings(c.Tools[0].Config, "config", &settings); err != nil {
		t.Fatal(err)
	}
	const want = `{"Version":"2031-05-06","Exits":{"3":"x"},"Free":{"a":[123456789012345678901234,"2031-05-06",1.5,null]},"Rest":{"more":1}}`
	if got, err := json.Marshal(settings); string(got) != want {
		t.Errorf("got %s, %v; want %s", got, err, want)
	}
}

func TestEffectiveToolsPrintsAnOmittedValueAsNull(t *testing.T) {
	t.Parallel()
	c, err := Load(Options{File: write(t, "tools: [{name: a, kind: k, config: {query: , url: x}}]")})
	if err != nil {
		t.Fatal(err)
	}
	if got, err := c.EffectiveTools(); !strings.Contains(got, "query: null") {
		t.Errorf("got %s, %v", got, err)
	}
}
