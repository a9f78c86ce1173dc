console: {listen: "127.0.0.1:8088", tokens_file: tokens}
# Each tool deduplicates by its idempotency key, so a call whose response is lost is sent again.
# Set retention to how long your provider keeps a key.
tools:
  - {name: reserve, config: {capabilities: {class: idempotency_key, retention: 24h}}}
  - {name: release, config: {capabilities: {class: idempotency_key, retention: 24h}}}
  - {name: capture, config: {capabilities: {class: idempotency_key, retention: 24h}}}
  - {name: refund, config: {capabilities: {class: idempotency_key, retention: 24h}}}
  - {name: ship, config: {capabilities: {class: idempotency_key, retention: 24h, approval: true}}}
  - {name: mail_stock, config: {capabilities: {class: idempotency_key, retention: 24h}}}
