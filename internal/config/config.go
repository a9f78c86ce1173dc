// Package config loads the one YAML file that every Leasehold process reads.
//
// Flags override the environment, which overrides the file and then the defaults.
// Unknown names are errors, mistakes are reported together with their locations,
// and secrets are never printed. A changed file takes effect at the next start.
package config

import "time"

// Config is the whole configuration. docs/reference/configuration.md is generated from the field comments. Each setting
// can be given in the file, as an environment variable or with --set. Only the file can set Models, Notify and Tools.
type Config struct {
	Database   Database   `yaml:"database"`
	Worker     Worker     `yaml:"worker"`
	Dispatcher Dispatcher `yaml:"dispatcher"`
	Reconciler Reconciler `yaml:"reconciler"`
	Senders    Senders    `yaml:"senders"`
	Contract   Contract   `yaml:"contract"`
	Retention  Retention  `yaml:"retention"`
	HTTP       HTTP       `yaml:"http"`
	Console    Console    `yaml:"console"`
	Log        Log        `yaml:"log"`
	Tracing    Tracing    `yaml:"tracing"`
	Data       Data       `yaml:"data"`
	Models     []Model    `yaml:"models"`
	Notify     []Notify   `yaml:"notify"`
	Tools      []Tool     `yaml:"tools"`

	sources map[string]Source
	places  map[string]string
}

// Database configures the PostgreSQL connection.
type Database struct {
	// Connection string of the primary: a URL or keyword=value pairs.
	DSN Secret `yaml:"dsn"`
	// File with dsn.
	DSNFile string `yaml:"dsn_file"`
	// Pool size per process; the console takes at most 8. Lease renewal uses two more connections.
	MaxConns int `yaml:"max_conns"`
	// Timeout per connection attempt at startup. The process retries and is unready meanwhile.
	// Each host also has the DSN's `connect_timeout`: by default 5 s, or 2 s if there are several.
	ConnectTimeout time.Duration `yaml:"connect_timeout"`
	// Makes `serve` and the Helm chart send plain passwords, over TLS, when they create logins. Use it if the database
	// service refuses hashed passwords (SCRAM verifiers). The server may log the passwords.
	PlainPasswords bool `yaml:"plain_passwords"`
	// Text that a pooler needs after the name of each login that `serve` or the Helm chart creates, such as `.PROJECT`.
	LoginSuffix string `yaml:"login_suffix"`
	// DSN that supplies the hosts and options, such as another `sslkey` or a proxy's address, for the logins that
	// `serve` or the Helm chart creates. The default is `dsn`. Its user, password and database are replaced.
	LoginDSN Secret `yaml:"login_dsn"`
	// Overrides of dsn for processes that share a file. Each role takes `dsn` or `dsn_file`.
	Roles DatabaseRoles `yaml:"roles"`
}

// DatabaseRoles holds a connection string for each database role.
type DatabaseRoles struct {
	// Workers.
	Worker RoleDSN `yaml:"worker"`
	// Dispatchers.
	Dispatcher RoleDSN `yaml:"dispatcher"`
	// Reconcilers.
	Reconciler RoleDSN `yaml:"reconciler"`
	// Required by the callback listener, which never uses database.dsn. Can only record
	// evidence.
	Callback RoleDSN `yaml:"callback"`
	// The CLI and console.
	Operator RoleDSN `yaml:"operator"`
	// `leasehold migrate`. Its session lock rules out transaction pooling.
	Migrator RoleDSN `yaml:"migrator"`
}

// RoleDSN is one role's connection string.
type RoleDSN struct {
	// Connection string of this role.
	DSN Secret `yaml:"dsn"`
	// File with dsn.
	DSNFile string `yaml:"dsn_file"`
}

// Worker configures run execution.
type Worker struct {
	// Concurrent runs, excluding parked ones. A run that waits for a model can lend its slot to one more run.
	Slots int `yaml:"slots"`
	// Workflows to run. Empty means all that are linked in, and those of the app.
	Workflows []string `yaml:"workflows"`
	// Queues to serve.
	Queues []string `yaml:"queues"`
	// Queue polling interval. Notifications only shorten the wait.
	PollInterval time.Duration `yaml:"poll_interval"`
	// Lease lifetime without renewal. Longer tolerates pauses; shorter speeds up takeover.
	LeaseTTL time.Duration `yaml:"lease_ttl"`
	// Lease renewal interval. Each renewal writes one row per running run.
	HeartbeatInterval time.Duration `yaml:"heartbeat_interval"`
	// A slower renewal blocks new steps until it is confirmed.
	HeartbeatTimeout time.Duration `yaml:"heartbeat_timeout"`
	// How early a worker stops trusting its lease. Covers scheduling delay; clock skew is
	// irrelevant.
	TrustMargin time.Duration `yaml:"trust_margin"`
	// How long a waiting run keeps its worker slot. A run that waits for a call may keep the slot five times as long, unless another run needs the slot.
	ParkAfter time.Duration `yaml:"park_after"`
	// MiB of parked executions kept in memory to save their replay. 0 disables the cache.
	CacheMiB int `yaml:"cache_mib"`
	// Time for steps to finish at shutdown. Their runs are then released.
	DrainTimeout time.Duration `yaml:"drain_timeout"`
	// First delay after a failed attempt. Doubles, with jitter.
	RetryBase time.Duration `yaml:"retry_base"`
	// Maximum retry delay.
	RetryCap time.Duration `yaml:"retry_cap"`
	// Optional Redis lock that reduces concurrent polling. No guarantee depends on it.
	Prefilter Prefilter `yaml:"prefilter"`
	// A [Python app](python.md) that runs beside the worker.
	App App `yaml:"app"`
}

// Prefilter configures the Redis lock around queue polling.
type Prefilter struct {
	// Such as rediss://user:password@host:6379/0. Empty disables it.
	URL Secret `yaml:"url"`
	// Must differ between deployments that share a Redis.
	KeyPrefix string `yaml:"key_prefix"`
	// Lock lifetime without renewal.
	TTL time.Duration `yaml:"ttl"`
	// Timeout per Redis call.
	Timeout time.Duration `yaml:"timeout"`
	// `acquire` polls anyway; `wait` waits for the next poll_interval.
	WhenUnavailable string `yaml:"when_unavailable"`
}

// Dispatcher configures tool calls.
type Dispatcher struct {
	// Claim lifetime. An operation without a response then becomes unknown. A tool with a longer timeout gets longer claims.
	ClaimTTL time.Duration `yaml:"claim_ttl"`
	// Concurrent requests. 0 means the sum of the tools' slots.
	Slots int `yaml:"slots"`
	// Operations claimed per database call.
	ClaimBatch int `yaml:"claim_batch"`
	// Polling interval without notifications.
	PollInterval time.Duration `yaml:"poll_interval"`
	// Final part of a claim, reserved for storing the response.
	SendMargin time.Duration `yaml:"send_margin"`
	// Maximum pause of a failing tool. A remote service can request up to 1h.
	PauseCap time.Duration `yaml:"pause_cap"`
	// Time for requests to finish at shutdown. The rest become unknown. A tool with a longer timeout gets that.
	DrainTimeout time.Duration `yaml:"drain_timeout"`
}

// Reconciler configures recovery.
type Reconciler struct {
	// Interval between sweeps for expired claims, expired leases and unknown operations.
	Interval time.Duration `yaml:"interval"`
	// Rows per database call.
	Batch int `yaml:"batch"`
	// Lifetime of a claim on an unknown operation.
	ClaimTTL time.Duration `yaml:"claim_ttl"`
	// First delay after an inconclusive attempt. Doubles, with jitter.
	BackoffBase time.Duration `yaml:"backoff_base"`
	// Maximum delay between attempts.
	BackoffCap time.Duration `yaml:"backoff_cap"`
	// Time until a frozen client that has written or locked something is disconnected. One that only reads gets a minute.
	WatchdogAfter time.Duration `yaml:"watchdog_after"`
	// Refresh interval of ledger metrics.
	StatsInterval time.Duration `yaml:"stats_interval"`
	// Time for queries and resends to finish at shutdown.
	DrainTimeout time.Duration `yaml:"drain_timeout"`
	// Listener for POST /callbacks/{operation_id}.
	Callbacks Callbacks `yaml:"callbacks"`
}

// Callbacks configures the callback listener.
type Callbacks struct {
	// Its own address, such as ":9104". Empty disables callbacks.
	Listen string `yaml:"listen"`
	// PEM certificate and chain. Empty means plain HTTP.
	TLSCertFile string `yaml:"tls_cert_file"`
	// PEM private key.
	TLSKeyFile string `yaml:"tls_key_file"`
}

// Senders selects the tools that a dispatcher or reconciler serves, to
// [give a tool its own processes](../operations/scaling.md#give-a-tool-its-own-processes). Set at most one key.
// Workers, the console and commands ignore them. `dev` and `serve` refuse them.
type Senders struct {
	// Tools or patterns to serve. Empty means all. An unknown name is an error.
	OnlyTools []string `yaml:"only_tools"`
	// Tools or patterns to leave to other processes. An unknown name is a warning.
	ExceptTools []string `yaml:"except_tools"`
}

// Contract configures durability and failover. It must match in all processes.
type Contract struct {
	// `asynchronous`: a failover can lose commits. `synchronous`: a standby must confirm each claim. `platform`: the
	// provider keeps every commit through its own failovers; needs a witness. A higher level on any one reconciler
	// applies to the whole fleet. `leasehold failover durability` lowers the level.
	Durability string `yaml:"durability"`
	// Shared file that records database progress, to detect restored copies and old primaries.
	// Needs cross-machine file locks.
	WitnessFile string `yaml:"witness_file"`
	// Kubernetes ConfigMap to use instead of witness_file: NAME or NAMESPACE/NAME. Credentials
	// and the default namespace come from the kubeconfig, or else the Pod's service account.
	WitnessConfigMap string `yaml:"witness_configmap"`
	// Interval of database checks and heartbeats.
	Interval time.Duration `yaml:"interval"`
	// How the gate reopens after a failover. `manual` waits for `leasehold failover acknowledge`. `lossless` reopens it
	// if no commit was lost and the old primary is fenced. Under `platform` durability, `manual` also waits after a
	// plain database restart.
	Reopen string `yaml:"reopen"`
	// Declares that the database platform stops the old primary's writes before a promotion,
	// and promotes only a standby with every acknowledged commit. Makes fenced_command optional.
	PlatformFences bool `yaml:"platform_fences"`
	// Command and arguments. Must exit 0, within 10s, only if the old primary cannot accept
	// writes.
	FencedCommand []string `yaml:"fenced_command"`
}

func (c Contract) hasWitness() bool { return c.WitnessFile != "" || c.WitnessConfigMap != "" }

// Retention configures archiving and purging. Tasks with unresolved work are always kept.
type Retention struct {
	// Rules such as "tenant=acme workflow=report queue=bulk after=30d purge_after=90d". `tenant`, `workflow` and
	// `queue` are optional, and the first matching rule applies. `after` archives and `purge_after` deletes; a rule
	// needs one or both. Each is at least 1h, and counts from the last run's end. `require_export=true` needs both
	// durations, and purges only what a verified export holds. `after=never` or no match keeps the task.
	Rules []string `yaml:"rules"`
	// How long a purged task's id and outcome are kept; 0 means forever. After that, submitting the
	// task again repeats its effects.
	ForgetAfter time.Duration `yaml:"forget_after"`
	// Interval between passes.
	Interval time.Duration `yaml:"interval"`
	// Tasks per transaction.
	Batch int `yaml:"batch"`
	// Pause between transactions.
	Pause time.Duration `yaml:"pause"`
}

// HTTP configures /livez, /readyz and /metrics: read-only, without login or payloads.
type HTTP struct {
	// Empty means 127.0.0.1:9101 (worker), 9102 (dispatcher), 9103 (reconciler) or off
	// (console). In containers use ":9101".
	Listen string `yaml:"listen"`
	// Serve /debug/pprof, which can expose memory contents.
	Pprof bool `yaml:"pprof"`
}

// Log configures logging to standard error, one line per record.
type Log struct {
	// `debug`, `info`, `warn` or `error`.
	Level string `yaml:"level"`
	// `json` or `text`.
	Format string `yaml:"format"`
}

// Tracing configures OTLP/HTTP export and must match in all processes. A run's id is its
// trace id. `OTEL_EXPORTER_OTLP_*` and `OTEL_RESOURCE_ATTRIBUTES` apply.
type Tracing struct {
	// Collector URL; the default path is /v1/traces. Empty disables tracing.
	Endpoint string `yaml:"endpoint"`
	// Trace one run in this many, chosen by run id.
	SampleOneIn int `yaml:"sample_one_in"`
	// Console link, such as https://jaeger.example.com/trace/${trace_id}.
	Link string `yaml:"link"`
}

// Data holds the Tink JSON keysets from `leasehold keys new`, needed only if a tool
// encrypts.
type Data struct {
	// Public encryption keys, for all processes and `leasehold task create`.
	SealKeyset Secret `yaml:"seal_keyset"`
	// File with seal_keyset.
	SealKeysetFile string `yaml:"seal_keyset_file"`
	// Private decryption keys, including old ones. For dispatchers and reconcilers only.
	OpenKeyset Secret `yaml:"open_keyset"`
	// File with open_keyset.
	OpenKeysetFile string `yaml:"open_keyset_file"`
	// Digest keys for encrypted values, for all processes. Never remove one.
	DigestKeyset Secret `yaml:"digest_keyset"`
	// File with digest_keyset.
	DigestKeysetFile string `yaml:"digest_keyset_file"`
	// Optional KMS key that encrypts open_keyset, such as gcp-kms://projects/…. Its client
	// must be linked in.
	KMSURI string `yaml:"kms_uri"`
}

// Default returns the configuration of an empty file. All defaults are defined here.
func Default() Config {
	return Config{
		Database: Database{
			MaxConns:       10,
			ConnectTimeout: 10 * time.Second,
		},
		Worker: Worker{
			Slots:             100,
			Workflows:         []string{},
			Queues:            []string{"default"},
			PollInterval:      time.Second,
			LeaseTTL:          30 * time.Second,
			HeartbeatInterval: 5 * time.Second,
			HeartbeatTimeout:  2 * time.Second,
			TrustMargin:       2 * time.Second,
			ParkAfter:         2 * time.Second,
			CacheMiB:          32,
			DrainTimeout:      30 * time.Second,
			RetryBase:         time.Second,
			RetryCap:          5 * time.Minute,
			Prefilter: Prefilter{
				KeyPrefix:       "leasehold:",
				TTL:             2 * time.Second,
				Timeout:         50 * time.Millisecond,
				WhenUnavailable: "acquire",
			},
			App: App{Workflows: []string{}, Address: "127.0.0.1:9121"},
		},
		Dispatcher: Dispatcher{
			ClaimTTL:     60 * time.Second,
			ClaimBatch:   100,
			PollInterval: time.Second,
			SendMargin:   5 * time.Second,
			PauseCap:     30 * time.Second,
			DrainTimeout: 45 * time.Second,
		},
		Reconciler: Reconciler{
			Interval:      2 * time.Second,
			Batch:         100,
			ClaimTTL:      60 * time.Second,
			BackoffBase:   5 * time.Second,
			BackoffCap:    10 * time.Minute,
			WatchdogAfter: time.Second,
			StatsInterval: 10 * time.Second,
			DrainTimeout:  45 * time.Second,
		},
		Senders: Senders{OnlyTools: []string{}, ExceptTools: []string{}},
		Contract: Contract{
			Durability:    "asynchronous",
			Interval:      500 * time.Millisecond,
			Reopen:        "manual",
			FencedCommand: []string{},
		},
		Retention: Retention{
			Rules:    []string{},
			Interval: time.Hour,
			Batch:    50,
			Pause:    100 * time.Millisecond,
		},
		Console: defaultConsole(),
		Log:     Log{Level: "info", Format: "json"},
		Tracing: Tracing{SampleOneIn: 1},
	}
}
