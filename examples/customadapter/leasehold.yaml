tools:
  - name: tickets.open
    kind: ticket
    config: {address: "127.0.0.1:7777", timeout: 2s, max_request: 5s}
