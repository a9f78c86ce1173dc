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
customChecks:
  - name: cpu-request
    template: cpu-requirements
    params: {requirementsType: request, lowerBoundMillis: 0, upperBoundMillis: 0}
