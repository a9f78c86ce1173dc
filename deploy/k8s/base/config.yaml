# The settings that differ from the defaults in a cluster. config.example.yaml explains every key.
# Per-process settings, such as the connection string and admin address, are environment variables.

worker:
  # Each Deployment's terminationGracePeriodSeconds must exceed its drain_timeout plus 15s for releasing
  # leases and storing results. Dispatchers and reconcilers also need the longest timeout of a tool.
  drain_timeout: 30s

dispatcher:
  claim_ttl: 60s
  drain_timeout: 45s

reconciler:
  claim_ttl: 60s
  drain_timeout: 45s

log:
  level: info
  format: json

# Define your tools in an overlay's config.yaml.
tools: []
