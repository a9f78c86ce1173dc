# The settings of the Python app. The Go program has them in its code.
tools:
  - name: charge
    config:
      capabilities: {class: operation_query}
  - name: refund
    config:
      capabilities: {class: idempotency_key, retention: 24h}
  - name: transfer
    config:
      capabilities: {intent_key: /invoice, once_within: 720h}
  - name: ship
    config: {timeout: 10m}
  - name: mail
    kind: http
    config: {url: "http://127.0.0.1:8025/mails"}
