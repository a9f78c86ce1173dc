# Leasehold configuration, shared by all processes. Every key shows its default.
# Precedence: --set worker.slots=20, LEASEHOLD_WORKER_SLOTS, this file.
# `leasehold config print` shows the effective values.
# Reference: docs/reference/configuration.md

database:
  dsn: "" # a URL or keyword=value pairs; prefer dsn_file or LEASEHOLD_DATABASE_DSN
  dsn_file: ""
  max_conns: 10 # per process, plus two for lease renewal
  connect_timeout: 10s # per attempt at startup; retried until it succeeds
  # For the logins that serve and the Helm chart create (docs/operations/managed.md).
  plain_passwords: false
  login_suffix: ""
  login_dsn: "" # their hosts and options, such as another sslkey; by default those of dsn
  # Overrides of dsn for processes that share this file. In a cluster, give each pod only its
  # own dsn.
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
    callback: # required by the callback listener, which never uses database.dsn
      dsn: ""
      dsn_file: ""
    operator: # CLI and console
      dsn: ""
      dsn_file: ""
    migrator: # leasehold migrate; no transaction pooling
      dsn: ""
      dsn_file: ""

# Executes runs.
worker:
  slots: 100 # concurrent runs, excluding parked ones; a model call lends its slot
  workflows: [] # [] means all that are linked in
  queues: [default]
  poll_interval: 1s
  lease_ttl: 30s # longer tolerates pauses; shorter speeds up takeover
  heartbeat_interval: 5s # at most a third of lease_ttl
  heartbeat_timeout: 2s
  trust_margin: 2s # stop trusting a lease this long before it expires
  park_after: 2s # a run that waits longer frees its slot; a call only if the slot is needed
  cache_mib: 32 # parked executions kept in memory to save their replay
  drain_timeout: 30s # after SIGTERM; keep the container's grace period longer
  retry_base: 1s # delay after a failed attempt; doubles up to retry_cap
  retry_cap: 5m
  # Optional Redis lock that reduces concurrent polling. No guarantee depends on it.
  prefilter:
    url: ""
    key_prefix: "leasehold:" # unique per deployment
    ttl: 2s
    timeout: 50ms
    when_unavailable: acquire # poll anyway, or "wait" for the next poll_interval
  # A Python app beside the worker. `leasehold dev --app` sets these itself.
  app:
    workflows: []
    address: "127.0.0.1:9121"
    token_file: ""

# Calls tools.
dispatcher:
  claim_ttl: 60s # an operation without a response then becomes unknown
  send_margin: 5s # a slow tool's claims last its timeout and two margins
  slots: 0 # concurrent requests; 0 means the sum of the tools' slots
  claim_batch: 100
  poll_interval: 1s
  pause_cap: 30s # maximum pause of an unreachable tool
  drain_timeout: 45s # after SIGTERM; a tool with a longer timeout gets that

# Recovers expired leases and claims, and resolves unknown operations.
reconciler:
  interval: 2s
  batch: 100
  claim_ttl: 60s
  backoff_base: 5s # delay between attempts; doubles up to backoff_cap
  backoff_cap: 10m
  watchdog_after: 1s # disconnects a frozen client that holds locks
  stats_interval: 10s # refreshes ledger metrics
  drain_timeout: 45s
  callbacks:
    listen: "" # "" disables callbacks
    tls_cert_file: "" # "" means plain HTTP
    tls_key_file: ""

# The tools that a dispatcher or reconciler serves; all by default. Set one key for each
# Deployment, not in a shared file. See docs/operations/scaling.md.
senders:
  only_tools: [] # such as [export, "fs.*"]
  except_tools: []

# Must match in all processes. See docs/operations/failover.md.
contract:
  durability: asynchronous # "synchronous": claims need a confirming standby; "platform": the provider keeps every commit
  witness_file: "" # shared file that detects restored copies and old primaries
  witness_configmap: "" # a Kubernetes ConfigMap instead of the file
  interval: 500ms
  reopen: manual # "lossless": automatic if no commit was lost and the old primary is fenced
  platform_fences: false # true: the database platform fences it before a promotion
  fenced_command: [] # exits 0 once it is fenced

# Archives and purges finished tasks. See docs/operations/retention.md.
retention:
  # The first match wins; no match keeps the task. For example:
  # [tenant=acme after=never, workflow=report queue=bulk after=48h, after=7d purge_after=90d]
  rules: []
  forget_after: 0s # how long a purged task's id still stops a repeat; 0s means forever
  interval: 1h
  batch: 50 # tasks per transaction
  pause: 100ms # between transactions

# The web console, HTTP API and MCP endpoint. Roles: viewer, operator, admin; submitter for tokens.
console:
  listen: 127.0.0.1:8088
  tls_cert_file: "" # "" means plain HTTP
  tls_key_file: ""
  public_url: "" # such as https://leasehold.example
  trusted_proxies: [] # such as [10.0.0.0/8]; their X-Forwarded-For header is used
  users: "" # lines of NAME ROLE HASH; see `leasehold console hash-password`
  users_file: ""
  tokens: "" # lines of NAME ROLE SHA256; see `leasehold console new-token`
  tokens_file: ""
  # One 32-byte base64 key per line, newest first. Without keys, a restart ends all sessions.
  cookie_keys: ""
  cookie_keys_file: ""
  session_lifetime: 8h
  mcp_wait: 4s # /mcp answers a tool call within this time
  mcp_rate: 20 # tool calls a second for each token and replica
  oidc:
    issuer: ""
    client_id: ""
    client_secret: ""
    client_secret_file: ""
    scopes: [email, profile]
    name_claim: email
    role_claim: groups
    viewers: [] # values of role_claim
    operators: []
    admins: []
    tenant_claim: "" # limits each user to the tenants in this claim
    all_tenants: [] # values of role_claim that are not limited

# /livez, /readyz and /metrics: read-only, without login or payloads.
http:
  # "" means 127.0.0.1:9101 (worker), 9102 (dispatcher), 9103 (reconciler) or off (console).
  # In containers use ":9101".
  listen: ""
  pprof: false # profiles can expose memory contents

log:
  level: info # debug, info, warn, error
  format: json # text for a terminal

# One OTLP/HTTP trace per run. See docs/operations/observability.md.
tracing:
  endpoint: "" # such as http://collector:4318; "" disables tracing
  sample_one_in: 1
  link: "" # such as https://jaeger.example.com/trace/${trace_id}

# Keysets from `leasehold keys new`, needed only if a tool encrypts.
data:
  seal_keyset: "" # public; for all processes and `leasehold task create`
  seal_keyset_file: ""
  open_keyset: "" # private; for dispatchers and reconcilers only
  open_keyset_file: ""
  digest_keyset: "" # for all processes; never remove a key
  digest_keyset_file: ""
  kms_uri: "" # KMS key that encrypts open_keyset; its client must be linked in

# Models for the agent workflow and agent.Complete, read only from the file.
# api is chat (default), responses or anthropic. See docs/reference/models.md.
models: []
#  - {name: main, base_url: "http://127.0.0.1:11434/v1", model: qwen3, context_tokens: 32768, stream: true}
#  - {name: claude, api: anthropic, model: claude-sonnet-4-6, api_key_file: /run/secrets/anthropic-key, fallback: gpt}
#  - {name: gpt, api: responses, model: gpt-5.2, api_key_file: /run/secrets/openai-key}

# Tools to call when work needs an operator. See docs/guides/stuck.md#notifications. For example:
# [{tool: chat, events: [approval, question, review, blocked, failed]}]
notify: []

# All processes read this list, and only from the file. Secrets go in *_file or *_env
# fields. See docs/guides/tools.md.
tools: []

# For example:
#
# tools:
#   - name: charge
#     kind: http
#     slots: 20 # concurrent calls per process
#     rate: {per_second: 25, burst: 50} # per dispatcher
#     fleet: {slots: 50, rate: {per_second: 80}, tenant_rate: {per_second: 5}} # across all processes
#     data: # store (default), mask (not in requests), encrypt or omit-from-logs
#       request: {/card/number: encrypt, /customer/name: omit-from-logs}
#       result: {/client_secret: mask}
#     card: # what the console shows
#       summary: charge ${request/amount} to ${request/customer/id}
#       lookup_url: https://payments.example.com/dashboard?key=${operation_id}
#       decide_within: 4h
#     config:
#       url: https://payments.example.com/v1/charges
#       auth: {bearer: {token_env: PAYMENTS_TOKEN}}
#       key: {header: Idempotency-Key} # the remote service deduplicates by it
#       remote_id: /id
#       timeout: 20s
#       capabilities:
#         class: idempotency_key
#         retention: 24h
#         max_request: 1m
#         settle: 5s
#         absence_is_proof: true
#         intent_key: /order
#         once_within: 720h # stops a second charge for an order, whichever task asks
#       query: # finds the outcome after a lost response
#         method: GET
#         url: https://payments.example.com/v1/charges/by-key/${key}
#   - name: ship # accepts an order, and calls back when it is done
#     kind: http
#     callback:
#       secrets: [{file: /run/secrets/leasehold/tools/ship-callback}] # several during rotation
#       window: 5m # timestamp tolerance
#     config:
#       url: https://warehouse.example.com/orders
#       capabilities: {class: none}
#   - name: open_issue # see docs/reference/tools/http-presets.md
#     kind: http
#     config:
#       preset: issue-tracker
#       url: https://tracker.example.com/issues
#       capabilities:
#         max_request: 1m
#         settle: 10s
#   - name: notify # sent once; a lost response needs manual review
#     kind: http
#     config:
#       url: https://hooks.example.com/notify
#       capabilities: {class: none}
#   - name: refund # see docs/guides/mcp-endpoint.md
#     kind: http
#     description: Refund a charge.
#     input_schema: {type: object, properties: {charge: {type: string}}, required: [charge]}
#     expose: true # outside agents can call it at /mcp; needs once_within or read_only
#     config:
#       url: https://payments.example.com/v1/refunds
#       capabilities: {class: none, intent_key: /charge, once_within: 720h}
#   - name: fs.* # all tools of an MCP server; see docs/reference/tools/mcp.md
#     kind: mcp
#     config:
#       server: {url: https://files.example.com/mcp}
#       trust_annotations: true # tools with readOnlyHint are read-only
#     overrides:
#       write_file: {config: {capabilities: {approval: true}}}
