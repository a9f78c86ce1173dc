# The production settings, plus the durability and failover settings for this database.
worker:
  drain_timeout: 30s

dispatcher:
  claim_ttl: 60s
  drain_timeout: 45s

reconciler:
  claim_ttl: 60s
  drain_timeout: 45s

contract:
  # Operations are claimed only while a standby confirms commits.
  durability: synchronous
  # CloudNativePG stops the old primary, which cannot commit without a standby anyway.
  # Work resumes by itself after a promotion that lost nothing.
  reopen: lossless
  platform_fences: true

# Archiving keeps the live tables small. Only purging bounds the disk: see docs/operations/retention.md.
retention:
  rules: [after=30d]
  # rules: [after=30d purge_after=90d]

console:
  # The console's address as browsers see it.
  public_url: https://leasehold.example.com

log:
  level: info
  format: json

# Your tools. Their credentials are files in the Secret leasehold-tools.
tools:
  - name: charge
    kind: http
    slots: 50
    config:
      url: https://payments.example.com/v1/charges
      auth: {bearer: {token_file: /run/secrets/leasehold/tools/payments-token}}
      key: {header: Idempotency-Key}
      remote_id: /id
      timeout: 20s
      query: {url: "https://payments.example.com/v1/charges/by-key/${key}"}
      capabilities:
        class: idempotency_key
        retention: 24h
        max_request: 1m
        rejects_mismatch: true
