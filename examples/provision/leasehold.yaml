tools:
  # All tools share the cloud's rate limit. Each machine begins with this call, so it paces the others.
  - {name: volume.create, kind: func, fleet: {rate: {per_second: 3, burst: 10}}}
  - name: dns.create
    kind: dns
    config: {endpoint: "http://127.0.0.1:8072", zone: example.test, token: {value_env: DNS_TOKEN}}
  - name: dns.delete
    kind: dns
    config: {endpoint: "http://127.0.0.1:8072", zone: example.test, token: {value_env: DNS_TOKEN}, delete: true}
