# The configuration of all processes in the demo. Leases and claims are short, so that they expire
# while you watch. See config.example.yaml for production values.
# The demo replaces the placeholder in each URL with the address of the payments service.
http: {listen: "127.0.0.1:0"}

worker:
  slots: 20
  poll_interval: 200ms
  lease_ttl: 4s
  heartbeat_interval: 1s
  heartbeat_timeout: 900ms
  trust_margin: 1s
  park_after: 5s
  drain_timeout: 2s

dispatcher:
  claim_ttl: 4s
  send_margin: 500ms
  poll_interval: 200ms
  drain_timeout: 3s

reconciler:
  interval: 500ms
  claim_ttl: 4s
  backoff_base: 500ms
  backoff_cap: 5s
  drain_timeout: 3s

tools:
  # The service deduplicates charges by an idempotency key, and can look them up.
  - name: charge
    kind: http
    config: &charge
      url: "PAYMENTS_URL/charges"
      timeout: 2s
      key: {header: Idempotency-Key}
      remote_id: /id
      query: {url: "PAYMENTS_URL/charges/by-key/${key}"}
      capabilities:
        class: idempotency_key
        retention: 24h
        max_request: 2s
        rejects_mismatch: true
        # One charge for each order, across all tasks.
        intent_key: /order
        once_within: 720h

  # The same endpoint, limited to two concurrent calls in each dispatcher.
  - name: payout
    kind: http
    slots: 2
    config:
      <<: *charge
      timeout: 3s
      capabilities: {class: idempotency_key, retention: 24h, max_request: 3s, rejects_mismatch: true}

  # Leasehold chooses the shipment's id, so a resend cannot create a second shipment.
  - name: ship
    kind: http
    config:
      url: "PAYMENTS_URL/shipments"
      timeout: 2s
      key: {field: id}
      remote_id: /id
      query: {url: "PAYMENTS_URL/shipments/by-key/${key}"}
      capabilities: {class: deterministic_id, max_request: 2s}

  # Notifications have no key and no query. If a response is lost, an operator must decide.
  - name: notify
    kind: http
    config:
      url: "PAYMENTS_URL/notifications"
      timeout: 2s
      remote_id: /id
      capabilities: {class: none, max_request: 2s}
