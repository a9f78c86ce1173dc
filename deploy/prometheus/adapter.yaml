# Rules of prometheus-adapter for the HorizontalPodAutoscalers in
# deploy/k8s/components/hpa. They go into its configuration file (with its Helm
# chart: rules.external). The ServiceMonitor adds the labels `namespace` and `job`.
#
# All reconcilers measure the same ledger, hence the maximum over them. Where no
# worker or dispatcher runs, nothing is under way.
externalRules:
  # Only runs that these workers can take count: more of them would not drain another queue.
  - seriesQuery: 'leasehold_runs_queued{namespace!=""}'
    resources:
      overrides:
        namespace: {resource: namespace}
    name:
      as: leasehold_worker_demand
    metricsQuery: >-
      (sum(max by (workflow, queue) (leasehold_runs_ready{<<.LabelMatchers>>})
      and on (workflow, queue) leasehold_worker_serves{<<.LabelMatchers>>,job="leasehold-worker"}) or vector(0))
      + (sum(leasehold_worker_slots_in_use{<<.LabelMatchers>>,job="leasehold-worker"}) or vector(0))
  # Calls under way are those that end in a second times how long they take.
  - seriesQuery: 'leasehold_operations_prepared{namespace!=""}'
    resources:
      overrides:
        namespace: {resource: namespace}
    name:
      as: leasehold_dispatcher_demand
    metricsQuery: >-
      sum(max by (tool) (leasehold_operations_prepared{<<.LabelMatchers>>,tool!="other"}))
      + (sum(rate(leasehold_dispatch_duration_seconds_sum{<<.LabelMatchers>>}[2m])) or vector(0))
