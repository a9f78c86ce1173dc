# Leasehold: one file for every process.
#
# Each key below shows its default, and may be left out. A value is taken from
# the strongest of: --set worker.slots=20, the environment variable
# LEASEHOLD_WORKER_SLOTS, this file, the default. Unknown names are errors.
# `leasehold config print` shows what is in force and where it comes from;
# docs/configuration.md is the reference. Durations need a unit.

database:
  # How this process logs in: a URL or keyword=value pairs. Either the text
  # itself (better in LEASEHOLD_DATABASE_DSN) or a file that holds it.
  dsn: ""
  dsn_file: ""
  # Connections in the pool of one process. Lease renewal has its own beside it.
  max_conns: 10
  # One attempt to connect at start; it is repeated until it succeeds.
  connect_timeout: 10s
  # Where several processes share one file, each role's own string goes here and
  # is used in place of dsn. In a cluster leave this out: a pod that cannot read
  # another role's secret cannot use it.
  roles:
    worker:
      dsn: ""
      dsn_file: ""
    dispatcher:
      dsn: ""
      dsn_file: ""
    reconciler:
      dsn: ""
      dsn_file: ""
    # The reconciler's listener for callbacks, if it has one. It must be here:
    # dsn does not take its place.
    callback:
      dsn: ""
      dsn_file: ""
    # The commands of `leasehold` that read or decide.
    operator:
      dsn: ""
      dsn_file: ""
    # `leasehold migrate`; not through a transaction-mode pooler.
    migrator:
      dsn: ""
      dsn_file: ""

# Executes runs.
worker:
  # Runs executed at once. A parked run takes no slot.
  slots: 100
  # Workflows to take; [] means all that are linked into the program.
  workflows: []
  queues: [default]
  # How often to look for runs when no hint has come.
  poll_interval: 1s
  # How long a run stands still after its worker died. Longer rides out longer
  # pauses of a worker, shorter takes over sooner.
  lease_ttl: 30s
  # Renewal of leases: interval x 3 must fit into lease_ttl. The number of
  # running runs divided by the interval is the number of rows written a second.
  heartbeat_interval: 5s
  heartbeat_timeout: 2s
  # A worker stops trusting its lease this long before it ends.
  trust_margin: 2s
  # A run that waits longer is parked in the database and frees its slot.
  park_after: 2s
  # Running steps may go on this long after SIGTERM. Keep the grace period of
  # the container above it.
  drain_timeout: 30s
  # Pauses between the attempts of a run that failed by an error.
  retry_base: 1s
  retry_cap: 5m
  # A Redis that has workers ask the queue one after another; "" for none. It can
  # only save questions: leases are the database's, whatever it says.
  prefilter:
    url: ""
    # Deployments that share a Redis need different ones.
    key_prefix: "leasehold:"
    # The turn of a worker that has died ends by itself; a living one renews it.
    ttl: 2s
    timeout: 50ms
    # acquire: without an answer from Redis, ask as though there were none.
    # wait: leave it to the next poll_interval.
    when_unavailable: acquire

# Calls tools.
dispatcher:
  # A claim is the right to call a tool for one operation. An operation without
  # an answer at its end is in doubt.
  claim_ttl: 60s
  # Nothing is sent or awaited in the last part of a claim: the answer must
  # still be stored under it. Request timeout + send_margin < claim_ttl.
  send_margin: 5s
  # Requests in flight over all tools; 0 means the sum of the tools' slots.
  slots: 0
  claim_batch: 100
  poll_interval: 1s
  # Longest pause of a tool that cannot be reached.
  pause_cap: 30s
  # Requests in flight may go on this long after SIGTERM; what has no answer
  # then is in doubt, so no tool's request timeout may exceed it.
  drain_timeout: 45s

# Settles what others left open: expired leases and claims, operations in doubt.
reconciler:
  interval: 2s
  batch: 100
  # How long a doubt is taken up by one process while it asks the remote.
  claim_ttl: 60s
  # Pauses between two attempts to settle a doubt: they double from base to cap.
  backoff_base: 5s
  backoff_cap: 10m
  # A connection whose client has frozen inside a transaction is ended after
  # this time, so that it holds nobody up.
  watchdog_after: 1s
  # How often counts and ages of doubts are measured for /metrics.
  stats_interval: 10s
  drain_timeout: 45s
  # Where tools that answer later call back, on a port of its own; "" means
  # nowhere. Each tool that may has a `callback` section. Without a certificate
  # it speaks plain HTTP, for a proxy that ends TLS.
  callbacks:
    listen: ""
    tls_cert_file: ""
    tls_key_file: ""

# What is asked of the database, and what becomes of a failover: see
# docs/operations/failover.md. The same for all processes.
contract:
  # synchronous: nothing is claimed while no synchronous standby confirms commits.
  durability: asynchronous
  # A file outside the database, shared by all processes, that remembers how far
  # it had come; "" means that a restored copy or an old primary may pass.
  witness_file: ""
  interval: 500ms
  # A server that took another's place waits for a person (manual), or goes on by
  # itself if nothing is missing and fenced_command exits 0 (lossless).
  reopen: manual
  fenced_command: []

# What is moved out of the live tables into the archive: see docs/operations/retention.md.
retention:
  # The first rule that fits a task says how long it stays after its last run has
  # ended; without one it stays for ever. For example
  #   - tenant=acme after=never
  #   - workflow=report queue=bulk after=48h
  #   - after=720h
  rules: []
  # How often a reconciler passes over all runs; how many one transaction looks at,
  # and the pause after it.
  interval: 1h
  batch: 50
  pause: 100ms

# The console: pages and a JSON API for people and their programs. Nobody comes in
# without being known.
console:
  listen: 127.0.0.1:8088
  # Without a certificate it speaks plain HTTP, for a proxy that ends TLS.
  tls_cert_file: ""
  tls_key_file: ""
  # Where browsers reach it, such as https://leasehold.example.
  public_url: ""
  # Who signs in with a password: one a line, NAME ROLE HASH (roles: viewer, operator,
  # admin), as text or in a file. See `leasehold console hash-password`.
  users: ""
  users_file: ""
  # Programs: one a line, NAME ROLE SHA256. See `leasehold console new-token`.
  tokens: ""
  tokens_file: ""
  # What seals the cookies: one key a line, 32 bytes in base64, the newest first.
  # Without any, sessions end with the process.
  cookie_keys: ""
  cookie_keys_file: ""
  session_lifetime: 8h
  # An OpenID provider that knows people, and which values of which claim make whom.
  oidc:
    issuer: ""
    client_id: ""
    client_secret: ""
    client_secret_file: ""
    scopes: [email, profile]
    name_claim: email
    role_claim: groups
    viewers: []
    operators: []
    admins: []

# The admin server of each process: /livez, /readyz, /metrics. No payloads, no
# commands, no login.
http:
  # "" means 127.0.0.1:9101 (worker), :9102 (dispatcher), :9103 (reconciler), and
  # none for the console.
  # In a container use ":9101".
  listen: ""
  # /debug/pprof too. Profiles can show memory contents.
  pprof: false

log:
  level: info # debug, info, warn, error
  format: json # text for a terminal

# Traces by OTLP over HTTP, one for each run: see docs/operations/observability.md.
tracing:
  # The collector, such as http://collector:4318; "" traces nothing.
  endpoint: ""
  # Trace one run in so many, the same ones in every process.
  sample_one_in: 1
  # Where people look at one, for the console: https://jaeger.example.com/trace/${trace_id}
  link: ""

# Keys for tools whose `data` says encrypt, as `leasehold keys new` makes them: Tink
# keysets in JSON, each as text or in a file. Leave them out if no tool does.
data:
  # Public: encrypts. For every process, and for `leasehold task create`.
  seal_keyset: ""
  seal_keyset_file: ""
  # Private: decrypts. For dispatchers and reconcilers alone.
  open_keyset: ""
  open_keyset_file: ""
  # Requests with encrypted values are digested with it. For every process; keys
  # are added to it and never taken out.
  digest_keyset: ""
  digest_keyset_file: ""
  # The key of a KMS that open_keyset is encrypted with; its client must be linked
  # into the program.
  kms_uri: ""

# The remote effects that runs may ask for, by name. Every process reads this
# list: the dispatcher and the reconciler call the tools, the worker only notes
# what each promises. `config` belongs to the kind of adapter. Lists are not
# reachable from the environment; secrets inside come from *_file or *_env.
tools: []

# Some of them, as they would be written (see the documentation of package
# httptool for every key of kind http):
#
# tools:
#   - name: charge
#     kind: http
#     slots: 20 # calls in flight in one process
#     # How many one dispatcher may start; what has to wait, waits unclaimed.
#     rate: {per_second: 25, burst: 50}
#     # What is kept of it, and shown: store (default), mask (not in requests),
#     # encrypt or omit-from-logs, by JSON Pointer. encrypt needs the keys in `data`.
#     data:
#       request: {/card/number: encrypt, /customer/name: omit-from-logs}
#       result: {/client_secret: mask}
#     # How the console puts it to a person: the effect in one sentence, where the
#     # provider shows it, and when a decision is overdue.
#     card:
#       summary: charge ${request/amount} to ${request/customer/id}
#       lookup_url: https://payments.example.com/dashboard?key=${operation_id}
#       decide_within: 4h
#     config:
#       url: https://payments.example.com/v1/charges
#       auth: {bearer: {token_env: PAYMENTS_TOKEN}}
#       # What the remote deduplicates by.
#       key: {header: Idempotency-Key}
#       remote_id: /id
#       timeout: 20s
#       capabilities:
#         class: idempotency_key
#         retention: 24h
#         max_request: 1m
#         settle: 5s
#         absence_is_proof: true
#       # How to find out, after a lost answer, what became of a charge.
#       query:
#         method: GET
#         url: https://payments.example.com/v1/charges/by-key/${key}
#   - name: ship # accepts an order, and calls back when it is done
#     kind: http
#     callback:
#       # Several while one takes the place of another.
#       secrets: [{file: /run/secrets/leasehold/tools/ship-callback}]
#       window: 5m # how old, or early, a signature may be
#     config:
#       url: https://warehouse.example.com/orders
#       capabilities: {class: none}
#   - name: open_issue # a convention that many share; docs/reference/tools/http-presets.md lists them
#     kind: http
#     config:
#       preset: issue-tracker
#       url: https://tracker.example.com/issues
#       capabilities:
#         max_request: 1m
#         settle: 10s
#   - name: notify # sent once; if the answer is lost, a person decides
#     kind: http
#     config:
#       url: https://hooks.example.com/notify
#       capabilities: {class: none}
