models:
  # The example serves a script at this address. For a real model, change base_url and model, such as
  # {name: main, base_url: "http://127.0.0.1:11434/v1", model: qwen3}, and add api_key_file if needed.
  - {name: main, base_url: "http://127.0.0.1:8091/v1", model: scripted}

tools:
  - name: orders.get
    kind: http
    description: Get the charge that paid for an order, with its id and its amount in cents.
    input_schema: {type: object, properties: {order: {type: integer}}, required: [order]}
    config:
      method: GET
      url: http://127.0.0.1:8090/charges/by-key/${request/order}
      capabilities: {class: none, read_only: true, max_request: 30s}

  - name: payments.refund
    kind: http
    description: Refund a charge. The amount is in cents.
    input_schema:
      type: object
      properties: {charge: {type: string}, amount: {type: integer}}
      required: [charge, amount]
    config:
      url: http://127.0.0.1:8090/refunds
      key: {header: Idempotency-Key}
      remote_id: /id
      query: {url: "http://127.0.0.1:8090/refunds/by-key/${key}"}
      # One refund for each charge in 30 days, however often a model asks.
      capabilities: {class: idempotency_key, retention: 24h, max_request: 30s, intent_key: /charge, once_within: 720h}

# A short lease, so that the takeover takes seconds.
worker: {lease_ttl: 5s, heartbeat_interval: 1s, heartbeat_timeout: 900ms, trust_margin: 500ms}
