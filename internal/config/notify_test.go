package config

import (
	"strings"
	"testing"
)

func TestNotifyEntriesGetDefaultsAndAreChecked(t *testing.T) {
	t.Parallel()
	load := func(notify string) (*Config, error) {
		return Load(Options{File: write(t, "tools: [{name: chat, kind: fake}]\nnotify: "+notify)})
	}
	c, err := load("[{tool: chat}]")
	if err != nil {
		t.Fatal(err)
	}
	if got, err := c.EffectiveNotify(); err != nil || !strings.Contains(got, "events: [approval, question, review, blocked, failed, stuck]") || c.Notify[0].Queue != "default" {
		t.Errorf("printed %q, %v", got, err)
	}
	for notify, says := range map[string]string{
		"chat":                            "must be a list",
		"[{tool: caht}]":                  `"caht" is not a configured tool`,
		"[{events: [failed]}]":            "notify[0].tool",
		"[{tool: chat, events: [faild]}]": `"faild" is not one of approval`,
		"[{tool: chat, events: []}]":      "must not be empty",
		"[{tool: chat, event: [failed]}]": "event",
		"[{tool: chat}, {tool: chat}]":    "has two entries",
	} {
		if _, err := load(notify); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", notify, err)
		}
	}
}
