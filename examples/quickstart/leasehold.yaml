# Tools for the plans in examples/plans, against the payments service in
# examples/payments:
#
#   go run ./examples/payments
#   leasehold dev --config examples/quickstart/leasehold.yaml
#   leasehold task create -f examples/plans/order.json
#   leasehold run list
#   leasehold operation list
#   curl http://127.0.0.1:8090/ledger
tools:
  # Deduplicates by a key and can be asked: a lost answer is found again.
  - name: charge
    kind: http
    config:
      url: http://127.0.0.1:8090/charges
      timeout: 10s
      key: {header: Idempotency-Key}
      remote_id: /id
      query: {url: "http://127.0.0.1:8090/charges/by-key/${key}"}
      capabilities:
        class: idempotency_key
        retention: 24h
        max_request: 30s
        rejects_mismatch: true

  # We choose the parcel's name (the member id of the request), so there is
  # never a second one.
  - name: ship
    kind: http
    config:
      url: http://127.0.0.1:8090/shipments
      timeout: 10s
      key: {field: id}
      remote_id: /id
      query: {url: "http://127.0.0.1:8090/shipments/by-key/${key}"}
      capabilities: {class: deterministic_id, max_request: 30s}

  # No key and no query: sent once. If the answer is lost, a person decides
  # (leasehold operation list --needs-person).
  - name: notify
    kind: http
    config:
      url: http://127.0.0.1:8090/notifications
      timeout: 10s
      remote_id: /id
      capabilities: {class: none, max_request: 30s}
