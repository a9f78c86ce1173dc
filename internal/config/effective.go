package config

import (
	"fmt"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/leasehold/leasehold/internal/db/dbconn"
	"github.com/leasehold/leasehold/pkg/tools"
	"github.com/leasehold/leasehold/pkg/tools/card"
	"github.com/leasehold/leasehold/pkg/tools/datapolicy"
)

// Setting is the effective value of one key. Value is safe to print.
type Setting struct {
	Key    string `json:"key"`
	Value  string `json:"value"`
	Source Source `json:"source"`
	// Place is file:line or the environment variable, where there is one.
	Place string `json:"place,omitempty"`
	Env   string `json:"env"`
}

// Effective lists every setting with its source, in declaration order. Secrets are masked.
func (c *Config) Effective() []Setting {
	leaves := leavesOf(c)
	out := make([]Setting, len(leaves))
	for i, l := range leaves {
		out[i] = Setting{
			Key: l.key, Value: displayed(l), Source: c.sources[l.key],
			Place: c.places[l.key], Env: l.env(),
		}
	}
	return out
}

// EffectiveTools returns the tools section as YAML. Values that look like
// secrets are masked; see maskNode for what that means.
func (c *Config) EffectiveTools() (string, error) {
	if len(c.Tools) == 0 {
		return "", nil
	}
	list := &yaml.Node{Kind: yaml.SequenceNode}
	for _, t := range c.Tools {
		if t.IsOverride() {
			continue // its server's entry shows it
		}
		var n yaml.Node
		if err := n.Encode(struct {
			Name        string
			Formerly    string `yaml:",omitempty"`
			Kind        string
			Description string   `yaml:",omitempty"`
			InputSchema Document `yaml:"input_schema,omitempty"`
			Expose      bool     `yaml:",omitempty"`
			Repeat      string   `yaml:",omitempty"`
			Slots       int
			Rate        tools.Rate  `yaml:",omitempty"`
			Fleet       tools.Fleet `yaml:",omitempty"`
			ByTenant    bool        `yaml:"pause_by_tenant,omitempty"`
			Config      *yaml.Node  `yaml:",omitempty"`
			// Callback holds the sources of secrets, never their values.
			Callback  *Callback          `yaml:",omitempty"`
			Data      *datapolicy.Policy `yaml:",omitempty"`
			Card      card.Card          `yaml:",omitempty"`
			Overrides *yaml.Node         `yaml:",omitempty"`
		}{t.Name, t.Formerly, t.Kind, t.Description, t.InputSchema, t.Expose, t.Repeat, t.Slots, t.Rate, t.Fleet, t.PauseByTenant, maskNode(t.Config), t.Callback, t.Data, t.Card, maskOverrides(t.Overrides)}); err != nil {
			return "", fmt.Errorf("print tool %s: %w", t.Name, err)
		}
		list.Content = append(list.Content, &n)
	}
	b, err := yaml.Marshal(map[string]*yaml.Node{toolsKey: list})
	if err != nil {
		return "", fmt.Errorf("print tools: %w", err)
	}
	return string(b), nil
}

// displayed also masks a connection string that was given in place of its file's name.
func displayed(l leaf) string {
	text := display(l.value)
	if strings.HasSuffix(l.key, "dsn_file") && dbconn.ResemblesDSN(text) {
		return masked
	}
	return text
}

func display(v any) string {
	switch v := v.(type) {
	case time.Duration:
		return shortDuration(v)
	case []string:
		return "[" + strings.Join(v, ", ") + "]"
	}
	return fmt.Sprint(v)
}

// shortDuration formats 10m0s as 10m.
func shortDuration(d time.Duration) string {
	s := d.String()
	if strings.HasSuffix(s, "m0s") {
		s = strings.TrimSuffix(s, "0s")
	}
	if strings.HasSuffix(s, "h0m") {
		s = strings.TrimSuffix(s, "0m")
	}
	return s
}
