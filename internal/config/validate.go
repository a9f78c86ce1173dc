package config

import (
	"fmt"
	"net"
	"net/url"
	"regexp"
	"slices"
	"time"

	"github.com/leasehold/leasehold/pkg/tools/card"
)

// maxTTL is the ceiling that the database enforces for leases and claims.
const maxTTL = time.Hour

// objectName matches a Kubernetes object's name, with an optional namespace.
var objectName = regexp.MustCompile(`^([a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?/)?[a-z0-9]([-.a-z0-9]{0,251}[a-z0-9])?$`)

// limits is the inclusive range of one number or duration.
type limits struct {
	key      string
	min, max any
}

// allLimits returns the limits of every number and duration.
func allLimits() []limits {
	const ms = time.Millisecond
	return []limits{
		{"database.max_conns", 2, 1000},
		{"database.connect_timeout", 100 * ms, 5 * time.Minute},
		{"worker.slots", 1, 10_000},
		{"worker.poll_interval", 10 * ms, time.Minute},
		{"worker.lease_ttl", 200 * ms, maxTTL},
		{"worker.heartbeat_interval", 10 * ms, maxTTL},
		{"worker.heartbeat_timeout", 10 * ms, maxTTL},
		{"worker.trust_margin", 10 * ms, maxTTL},
		{"worker.park_after", 10 * ms, time.Hour},
		{"worker.cache_mib", 0, 65_536},
		{"worker.drain_timeout", 100 * ms, time.Hour},
		{"worker.retry_base", 10 * ms, time.Hour},
		{"worker.retry_cap", 10 * ms, 24 * time.Hour},
		{"worker.prefilter.ttl", 100 * ms, time.Minute},
		{"worker.prefilter.timeout", ms, 10 * time.Second},
		{"dispatcher.slots", 0, 10_000},
		{"dispatcher.claim_ttl", 200 * ms, maxTTL},
		{"dispatcher.claim_batch", 1, 100},
		{"dispatcher.poll_interval", 10 * ms, time.Minute},
		{"dispatcher.send_margin", 10 * ms, maxTTL},
		{"dispatcher.pause_cap", 250 * ms, time.Hour},
		{"dispatcher.drain_timeout", 100 * ms, maxTTL},
		{"reconciler.interval", 10 * ms, 5 * time.Minute},
		{"reconciler.batch", 1, 100},
		{"reconciler.claim_ttl", 200 * ms, maxTTL},
		{"reconciler.backoff_base", 10 * ms, time.Hour},
		{"reconciler.backoff_cap", 10 * ms, 24 * time.Hour},
		{"reconciler.watchdog_after", 500 * ms, time.Minute},
		{"reconciler.stats_interval", 100 * ms, 10 * time.Minute},
		{"reconciler.drain_timeout", 100 * ms, maxTTL},
		{"console.session_lifetime", time.Minute, 30 * 24 * time.Hour},
		{"console.mcp_wait", 100 * ms, 25 * time.Second},
		{"console.mcp_rate", 1, 10_000},
		{"tracing.sample_one_in", 1, 1_000_000},
		{"contract.interval", 50 * ms, time.Second},
		{"retention.interval", time.Second, 24 * time.Hour},
		{"retention.forget_after", time.Duration(0), 100 * 365 * 24 * time.Hour},
		{"retention.batch", 1, 100},
		{"retention.pause", time.Duration(0), time.Second},
	}
}

// relation is a rule about several values. Its error is reported under keys[0].
type relation struct {
	keys  []string
	text  string // the rule
	why   string
	holds func(c *Config) bool
}

func allRelations() []relation {
	return []relation{
		{
			keys:  []string{"worker.heartbeat_interval", "worker.lease_ttl"},
			text:  "worker.heartbeat_interval × 3 must be at most worker.lease_ttl",
			why:   "a lease must outlive two lost renewals",
			holds: func(c *Config) bool { return c.Worker.HeartbeatInterval*3 <= c.Worker.LeaseTTL },
		},
		{
			keys:  []string{"worker.heartbeat_timeout", "worker.heartbeat_interval"},
			text:  "worker.heartbeat_timeout must be less than worker.heartbeat_interval",
			why:   "renewals must not overlap",
			holds: func(c *Config) bool { return c.Worker.HeartbeatTimeout < c.Worker.HeartbeatInterval },
		},
		{
			keys: []string{
				"worker.trust_margin", "worker.heartbeat_interval",
				"worker.heartbeat_timeout", "worker.lease_ttl",
			},
			text: "worker.heartbeat_interval + heartbeat_timeout + trust_margin must be less than worker.lease_ttl",
			why:  "a timely renewal must keep the lease trusted",
			holds: func(c *Config) bool {
				w := c.Worker
				return w.HeartbeatInterval+w.HeartbeatTimeout+w.TrustMargin < w.LeaseTTL
			},
		},
		{
			keys:  []string{"worker.retry_base", "worker.retry_cap"},
			text:  "worker.retry_base must be at most worker.retry_cap",
			why:   "the delay only grows",
			holds: func(c *Config) bool { return c.Worker.RetryBase <= c.Worker.RetryCap },
		},
		{
			keys:  []string{"worker.prefilter.timeout", "worker.prefilter.ttl"},
			text:  "worker.prefilter.timeout × 3 must be at most worker.prefilter.ttl",
			why:   "renewing the lock can take two timeouts",
			holds: func(c *Config) bool { return c.Worker.Prefilter.Timeout*3 <= c.Worker.Prefilter.TTL },
		},
		{
			keys:  []string{"dispatcher.send_margin", "dispatcher.claim_ttl"},
			text:  "dispatcher.send_margin must be less than dispatcher.claim_ttl",
			why:   "requests need time",
			holds: func(c *Config) bool { return c.Dispatcher.SendMargin < c.Dispatcher.ClaimTTL },
		},
		{
			keys:  []string{"dispatcher.drain_timeout", "dispatcher.claim_ttl"},
			text:  "dispatcher.drain_timeout must be at most dispatcher.claim_ttl",
			why:   "claims expire by then",
			holds: func(c *Config) bool { return c.Dispatcher.DrainTimeout <= c.Dispatcher.ClaimTTL },
		},
		{
			keys:  []string{"dispatcher.send_margin", "reconciler.claim_ttl"},
			text:  "dispatcher.send_margin must be less than reconciler.claim_ttl",
			why:   "queries and resends use the same margin",
			holds: func(c *Config) bool { return c.Dispatcher.SendMargin < c.Reconciler.ClaimTTL },
		},
		{
			keys:  []string{"reconciler.drain_timeout", "reconciler.claim_ttl"},
			text:  "reconciler.drain_timeout must be at most reconciler.claim_ttl",
			why:   "claims expire by then",
			holds: func(c *Config) bool { return c.Reconciler.DrainTimeout <= c.Reconciler.ClaimTTL },
		},
		{
			keys:  []string{"reconciler.backoff_base", "reconciler.backoff_cap"},
			text:  "reconciler.backoff_base must be at most reconciler.backoff_cap",
			why:   "the delay only grows",
			holds: func(c *Config) bool { return c.Reconciler.BackoffBase <= c.Reconciler.BackoffCap },
		},
		{
			keys:  []string{"contract.witness_configmap", "contract.witness_file"},
			text:  "contract.witness_configmap excludes contract.witness_file",
			why:   "all processes must use one witness",
			holds: func(c *Config) bool { return c.Contract.WitnessConfigMap == "" || c.Contract.WitnessFile == "" },
		},
		{
			keys:  []string{"contract.durability", "contract.witness_file", "contract.witness_configmap"},
			text:  "contract.durability platform needs contract.witness_file or contract.witness_configmap",
			why:   "only the witness tells a restored backup from the provider's failover",
			holds: func(c *Config) bool { return c.Contract.Durability != "platform" || c.Contract.hasWitness() },
		},
		{
			keys:  []string{"contract.reopen", "contract.witness_file", "contract.witness_configmap"},
			text:  "contract.reopen lossless needs contract.witness_file or contract.witness_configmap",
			why:   "the witness detects lost commits and old primaries",
			holds: func(c *Config) bool { return c.Contract.Reopen != "lossless" || c.Contract.hasWitness() },
		},
		{
			keys: []string{"contract.reopen", "contract.fenced_command", "contract.platform_fences"},
			text: "contract.reopen lossless needs contract.fenced_command or contract.platform_fences",
			why:  "the old primary must not accept writes",
			holds: func(c *Config) bool {
				return c.Contract.Reopen != "lossless" || len(c.Contract.FencedCommand) > 0 || c.Contract.PlatformFences
			},
		},
	}
}

func validate(c *Config, role Role, p *problems) {
	values := map[string]any{}
	for _, l := range leavesOf(c) {
		values[l.key] = l.value
	}
	for _, l := range allLimits() {
		if !p.about(l.key) && !l.hold(values[l.key]) {
			p.add(l.key, c.places[l.key], fmt.Sprintf("must be between %s and %s, not %s",
				display(l.min), display(l.max), display(values[l.key])))
		}
	}
	c.validateTexts(p)
	c.validateRetention(p)
	c.validatePatterns(p)
	c.validateExposed(p)
	c.validateNotify(p)
	c.validateApp(p)
	c.validateSecrets(values, p)
	for _, r := range allRelations() {
		if !p.about(r.keys...) && !r.holds(c) {
			p.add(r.keys[0], c.places[r.keys[0]], r.text+": "+r.why+" ("+c.quote(r.keys, values)+")")
		}
	}
	if role != "" && !p.about("database.dsn", "database.roles."+string(role)+".dsn") {
		if _, err := c.Database.ResolveDSN(role); err != nil {
			p.add("database.dsn", c.places["database.dsn"], err.Error())
		}
	}
	c.validateCallbacks(role, p)
	if role == RoleOperator { // other roles share the file but have no console
		c.validateCertificate("console.", c.Console.TLSCertFile, c.Console.TLSKeyFile, p)
	}
}

func (l limits) hold(v any) bool {
	switch v := v.(type) {
	case int:
		return l.min.(int) <= v && v <= l.max.(int)
	case time.Duration:
		return l.min.(time.Duration) <= v && v <= l.max.(time.Duration)
	}
	return false
}

func (c *Config) validateTexts(p *problems) {
	oneOf := func(key, value string, allowed ...string) {
		if !p.about(key) && !slices.Contains(allowed, value) {
			p.add(key, c.places[key], fmt.Sprintf("must be one of %v, not %q", allowed, value))
		}
	}
	oneOf("log.level", c.Log.Level, "debug", "info", "warn", "error")
	oneOf("log.format", c.Log.Format, "json", "text")
	oneOf("contract.durability", c.Contract.Durability, "asynchronous", "platform", "synchronous")
	oneOf("contract.reopen", c.Contract.Reopen, "manual", "lossless")
	oneOf("worker.prefilter.when_unavailable", c.Worker.Prefilter.WhenUnavailable, "acquire", "wait")
	if raw := c.Worker.Prefilter.URL; !raw.IsZero() && !p.about("worker.prefilter.url") {
		// Do not quote the value, which may contain a password.
		u, err := url.Parse(raw.Reveal())
		if err != nil || !slices.Contains([]string{"redis", "rediss", "unix"}, u.Scheme) || u.Host == "" && u.Scheme != "unix" {
			p.add("worker.prefilter.url", c.places["worker.prefilter.url"], "must be a redis, rediss or unix URL, such as rediss://user:password@host:6379/0")
		}
	}
	if key, name := "contract.witness_configmap", c.Contract.WitnessConfigMap; name != "" && !p.about(key) && !objectName.MatchString(name) {
		p.add(key, c.places[key], fmt.Sprintf("must be NAME or NAMESPACE/NAME in lower case, such as leasehold-witness, not %q", name))
	}
	if e := c.Tracing.Endpoint; e != "" && !p.about("tracing.endpoint") {
		// Credentials in the URL would be logged with the first error.
		if u, err := url.Parse(e); err != nil || u.Host == "" || u.User != nil || u.Scheme != "http" && u.Scheme != "https" {
			p.add("tracing.endpoint", c.places["tracing.endpoint"], "must be an http or https URL without credentials, such as http://collector:4318")
		}
	}
	if l := c.Tracing.Link; l != "" && !p.about("tracing.link") {
		if err := card.CheckURL(l, true, "trace_id"); err != nil {
			p.add("tracing.link", c.places["tracing.link"], err.Error())
		}
	}
	c.validateAddress("http.listen", c.HTTP.Listen, p)
	c.validateAddress("console.listen", c.Console.Listen, p)
	c.validateAddress("reconciler.callbacks.listen", c.Reconciler.Callbacks.Listen, p)
	if len(c.Worker.Queues) == 0 && !p.about("worker.queues") {
		p.add("worker.queues", c.places["worker.queues"], "must name at least one queue")
	}
	for key, list := range map[string][]string{
		"worker.queues": c.Worker.Queues, "worker.workflows": c.Worker.Workflows,
	} {
		for i, name := range list {
			switch {
			case name == "":
				p.add(key, c.places[key], "has an empty name")
			case slices.Contains(list[:i], name):
				p.add(key, c.places[key], fmt.Sprintf("names %q twice", name))
			}
		}
	}
}

func (c *Config) validateAddress(key, address string, p *problems) {
	if address == "" || p.about(key) {
		return
	}
	if _, port, err := net.SplitHostPort(address); err != nil || port == "" {
		p.add(key, c.places[key], fmt.Sprintf("must be host:port or :port, not %q", address))
	}
}

// validateSecrets rejects x together with x_file, from any layers, instead of guessing which
// credential was meant.
func (c *Config) validateSecrets(values map[string]any, p *problems) {
	for _, key := range sortedKeys(values) {
		secret, isSecret := values[key].(Secret)
		fileKey := key + "_file"
		path, hasFile := values[fileKey].(string)
		if isSecret && hasFile && !secret.IsZero() && path != "" {
			p.add(key, c.places[key], fmt.Sprintf("is set, and so is %s (%s): set one of them",
				fileKey, c.places[fileKey]))
		}
	}
}

func (c *Config) quote(keys []string, values map[string]any) string {
	var s string
	for i, k := range keys {
		if i > 0 {
			s += ", "
		}
		s += k + " is " + display(values[k])
		if c.sources[k] == SourceDefault {
			s += " by default"
		} else if i > 0 {
			s += " from " + c.places[k]
		}
	}
	return s
}
