package config

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestRetentionRulesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	c, err := Load(Options{Set: []string{"retention.rules=tenant=acme after=never,workflow=report queue=bulk after=48h,after=720h"}})
	if err != nil {
		t.Fatal(err)
	}
	got, err := c.Retention.Parsed()
	want := []RetentionRule{
		{Tenant: "acme"}, {Workflow: "report", Queue: "bulk", After: 48 * time.Hour}, {After: 720 * time.Hour},
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	for rule, says := range map[string]string{
		"workflow=report":     "after is missing",
		"after=10":            "with a unit",
		"after=5m":            "at least 1h",
		"after=-2h":           "at least 1h",
		"after=2h after=3h":   "each name once",
		"task=t after=2h":     "unknown field",
		"workflow= after=2h":  "name=value",
		"workflow after=720h": "name=value",
	} {
		_, err := Load(Options{Set: []string{"retention.rules=" + rule}})
		if err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: %v", rule, err)
		}
	}
}
