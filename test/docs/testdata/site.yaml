# The installation that the scenarios share. The test fills in the addresses.
console: {listen: "CONSOLE"}
worker: {poll_interval: 200ms}
# A decision waits for the claim and max_request to pass, so both are short.
dispatcher: {poll_interval: 200ms, claim_ttl: 25s, drain_timeout: 25s, send_margin: 2s}
reconciler: {interval: 500ms}
models:
  - {name: main, model: scripted, base_url: "MODEL"}
tools:
  - {name: alert, kind: http, config: {url: "SERVICE/alert", timeout: 20s, answers: [{status: [422], means: rejected}]}}
  - {name: charge, kind: http, config: {url: "SERVICE/charge", timeout: 20s, answers: [{status: [422], means: rejected}]}}
  - {name: crm, kind: http, config: {url: "SERVICE/crm", timeout: 20s, answers: [{status: [422], means: rejected}]}}
  - {name: orders.get, kind: http, config: {url: "SERVICE/orders.get", timeout: 20s, answers: [{status: [422], means: rejected}]}}
  - {name: pay, kind: http, config: {url: "SERVICE/pay", timeout: 20s, answers: [{status: [422], means: rejected}]}}
  - {name: refund, kind: http, config: {url: "SERVICE/refund", timeout: 20s, answers: [{status: [422], means: rejected}]}}
  - {name: ship, kind: http, config: {url: "SERVICE/ship", timeout: 20s, answers: [{status: [422], means: rejected}]}}
  # No scenario needs this tool's response in time.
  - {name: mail, kind: http, config: {url: "SERVICE/mail", timeout: 5s, capabilities: {class: none, max_request: 5s}}}
  - name: payments.refund
    kind: http
    description: Refund a charge.
    input_schema: {type: object, properties: {charge: {type: string}, amount: {type: integer}}, required: [charge]}
    expose: true
    config: {url: "SERVICE/payments.refund", timeout: 20s, capabilities: {class: none, intent_key: /charge, once_within: 720h}}
