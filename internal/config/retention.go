package config

import (
	"errors"
	"fmt"
	"strings"
	"time"
)

// minRetention is how long a caller that lost a response can repeat its request and still get the
// same response.
const minRetention = time.Hour

// RetentionRule is one rule of retention.rules.
type RetentionRule struct {
	// An empty selector matches everything.
	Tenant, Workflow, Queue string
	// After is zero to archive nothing.
	After time.Duration
	// PurgeAfter is zero to delete nothing.
	PurgeAfter    time.Duration
	RequireExport bool
}

// Parsed returns the rules.
func (r Retention) Parsed() ([]RetentionRule, error) {
	rules := make([]RetentionRule, 0, len(r.Rules))
	var errs []error
	for _, text := range r.Rules {
		rule, err := parseRetentionRule(text)
		if err != nil {
			errs = append(errs, fmt.Errorf("%q: %w", text, err))
		}
		rules = append(rules, rule)
	}
	return rules, errors.Join(errs...)
}

func parseRetentionRule(text string) (rule RetentionRule, err error) {
	seen := map[string]bool{}
	for _, field := range strings.Fields(text) {
		name, value, _ := strings.Cut(field, "=")
		if value == "" || seen[name] {
			return rule, fmt.Errorf("%q must be name=value, each name once", field)
		}
		seen[name] = true
		switch name {
		case "tenant":
			rule.Tenant = value
		case "workflow":
			rule.Workflow = value
		case "queue":
			rule.Queue = value
		case "after":
			rule.After, err = parseAge(name, value)
		case "purge_after":
			rule.PurgeAfter, err = parseAge(name, value)
		case "require_export":
			rule.RequireExport = value == "true"
			if value != "true" && value != "false" {
				err = fmt.Errorf("require_export must be true or false, not %s", value)
			}
		default:
			err = fmt.Errorf("unknown field %q: use tenant, workflow, queue, after, purge_after or require_export", name)
		}
		if err != nil {
			return rule, err
		}
	}
	switch {
	case !seen["after"] && !seen["purge_after"]:
		return rule, errors.New("after or purge_after is missing")
	case seen["after"] && rule.PurgeAfter > 0 && (rule.After == 0 || rule.PurgeAfter < rule.After):
		return rule, errors.New("purge_after must not be earlier than after")
	case rule.RequireExport && rule.PurgeAfter == 0:
		return rule, errors.New("require_export needs purge_after")
	case rule.RequireExport && rule.After == 0:
		return rule, errors.New("require_export needs after, because only archived tasks are exported")
	}
	return rule, nil
}

// parseAge returns zero for "never".
func parseAge(name, value string) (time.Duration, error) {
	if value == "never" {
		return 0, nil
	}
	age, err := parseDuration(value)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", name, err)
	}
	if age < minRetention {
		return 0, fmt.Errorf("%s must be never, or at least %s, not %s", name, minRetention, value)
	}
	return age, nil
}

func (c *Config) validateRetention(p *problems) {
	if age := c.Retention.ForgetAfter; age != 0 && age < minRetention && !p.about("retention.forget_after") {
		p.add("retention.forget_after", c.places["retention.forget_after"], fmt.Sprintf("must be 0, or at least %s, not %s", display(minRetention), display(age)))
	}
	if p.about("retention.rules") {
		return
	}
	if _, err := c.Retention.Parsed(); err != nil {
		p.add("retention.rules", c.places["retention.rules"], err.Error())
	}
}
