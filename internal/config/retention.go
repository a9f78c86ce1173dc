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
	// After is zero to keep tasks for ever.
	After time.Duration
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
			if value == "never" {
				continue
			}
			if rule.After, err = parseDuration(value); err != nil {
				return rule, err
			}
			if rule.After < minRetention {
				return rule, fmt.Errorf("after must be never, or at least %s, not %s", minRetention, value)
			}
		default:
			return rule, fmt.Errorf("unknown field %q: use tenant, workflow, queue or after", name)
		}
	}
	if !seen["after"] {
		return rule, errors.New("after is missing")
	}
	return rule, nil
}

func (c *Config) validateRetention(p *problems) {
	if p.about("retention.rules") {
		return
	}
	if _, err := c.Retention.Parsed(); err != nil {
		p.add("retention.rules", c.places["retention.rules"], err.Error())
	}
}
