# One tool that can neither recognise a repeated request nor be asked, against the
# service in examples/payments. See README.md beside this file.
http: {listen: "127.0.0.1:0"}
tools:
  - name: notify
    kind: http
    # How the console puts it to a person, and where it sends them to look.
    card:
      summary: tell ${request/to} “${request/text}”
      lookup_url: http://127.0.0.1:8091/ledger?operation=${operation_id}
      decide_within: 1h
    config:
      url: http://127.0.0.1:8091/notifications
      timeout: 2s
      remote_id: /id
      capabilities: {class: none, max_request: 2s}
