imagePullSecrets: [{name: registry}]
env: {LIMIT: "100"}
secrets: {tools: leasehold-tools, console: leasehold-console, keys: leasehold-keys}
scheduling: {nodeSelector: {pool: work}, tolerations: [{key: work, operator: Exists}]}
monitoring: {enabled: true, labels: {release: prometheus}}
autoscaling: {enabled: true}
config:
  worker: {drain_timeout: 2m, slots: 10}
  reconciler: {callbacks: {listen: ":9104"}}
  tools:
    - name: ship
      kind: http
      callback: {secrets: [{file: /run/secrets/leasehold/tools/ship}]}
      config: {url: "https://ship.example.com/orders", capabilities: {class: none, max_request: 30s}}
