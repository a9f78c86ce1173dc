package config

import (
	"slices"
	"strings"
	"testing"
	"time"
)

func TestRetentionRulesKeepTheirOrder(t *testing.T) {
	t.Parallel()
	c, err := Load(Options{Set: []string{"retention.rules=tenant=acme after=never,workflow=report queue=bulk after=48h,after=720h purge_after=90d require_export=true"}})
	if err != nil {
		t.Fatal(err)
	}
	got, err := c.Retention.Parsed()
	want := []RetentionRule{
		{Tenant: "acme"}, {Workflow: "report", Queue: "bulk", After: 48 * time.Hour}, {After: 720 * time.Hour, PurgeAfter: 2160 * time.Hour, RequireExport: true},
	}
	if err != nil || !slices.Equal(got, want) {
		t.Errorf("got %+v, %v", got, err)
	}
	if _, err := Load(Options{Set: []string{"retention.forget_after=5m"}}); err == nil || !strings.Contains(err.Error(), "retention.forget_after") {
		t.Errorf("forget_after=5m: %v", err)
	}
	for rule, says := range map[string]string{
		"workflow=report":                            "after is missing",
		"after=2h purge_after=1h":                    "purge_after must not be earlier than after",
		"after=never purge_after=1h":                 "purge_after must not be earlier than after",
		"purge_after=2h require_export=true":         "require_export needs after",
		"after=2h purge_after=90":                    "purge_after: ",
		"after=2h require_export=true":               "needs purge_after",
		"after=2h purge_after=3h require_export=yes": "true or false",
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

func TestRuleMayPurgeWithoutArchiving(t *testing.T) {
	t.Parallel()
	got, err := Retention{Rules: []string{"tenant=acme purge_after=never", "purge_after=2h"}}.Parsed()
	if err != nil || !slices.Equal(got, []RetentionRule{{Tenant: "acme"}, {PurgeAfter: 2 * time.Hour}}) {
		t.Errorf("got %+v, %v", got, err)
	}
}
