# Run with `make lint-k8s`. These settings add to kube-linter's default checks.
checks:
  include:
    - dangling-horizontalpodautoscaler
    - default-service-account
    - use-namespace
  exclude:
    # Topology spread constraints replace anti-affinity.
    - no-anti-affinity
    # It requires a CPU limit, but a throttled process misses renewals. cpu-request replaces it.
    - unset-cpu-requirements
    # It takes the path in LEASEHOLD_SECRET_FILE for a secret. inline-secret replaces it.
    - env-var-secret
customChecks:
  - name: cpu-request
    template: cpu-requirements
    params: {requirementsType: request, lowerBoundMillis: 0, upperBoundMillis: 0}
  - name: inline-secret
    template: env-var
    params: {name: "(?i).*secret.*", value: "!^(|/run/secrets/leasehold/database/secret)$"}
