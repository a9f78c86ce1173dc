# The base settings, with intervals that suit interactive use.
worker:
  lease_ttl: 10s
  heartbeat_interval: 2s
  heartbeat_timeout: 1s
  trust_margin: 1s
  drain_timeout: 10s

dispatcher:
  drain_timeout: 30s

reconciler:
  drain_timeout: 30s

console:
  # With kubectl -n leasehold port-forward service/leasehold-console 8088:80
  public_url: http://localhost:8088

log:
  level: debug
  format: json

# The three tools of examples/quickstart, at their in-cluster addresses.
tools:
  - name: charge
    kind: http
    config:
      url: http://payments.leasehold.svc:8090/charges
      timeout: 10s
      key: {header: Idempotency-Key}
      remote_id: /id
      query: {url: "http://payments.leasehold.svc:8090/charges/by-key/${key}"}
      capabilities:
        class: idempotency_key
        retention: 24h
        max_request: 30s
        rejects_mismatch: true

  - name: ship
    kind: http
    config:
      url: http://payments.leasehold.svc:8090/shipments
      timeout: 10s
      key: {field: id}
      remote_id: /id
      query: {url: "http://payments.leasehold.svc:8090/shipments/by-key/${key}"}
      capabilities: {class: deterministic_id, max_request: 30s}

  - name: notify
    kind: http
    config:
      url: http://payments.leasehold.svc:8090/notifications
      timeout: 10s
      remote_id: /id
      capabilities: {class: none, max_request: 30s}
