# prometheus-adapter rules for the HorizontalPodAutoscalers in deploy/k8s/components/hpa. Add them to its
# configuration file (rules.external in its Helm chart). The ServiceMonitor adds the labels `namespace`
# and `job`.
#
# All reconcilers measure the same ledger, so the queries take their maximum. Active work counts as zero
# when no worker or dispatcher runs.
externalRules:
  # Count only runs that these workers serve, because more workers would not drain another queue.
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
  - seriesQuery: 'leasehold_operations_prepared{namespace!=""}'
    resources:
      overrides:
        namespace: {resource: namespace}
    name:
      as: leasehold_dispatcher_demand
    metricsQuery: >-
      sum(max by (tool) (leasehold_operations_prepared{<<.LabelMatchers>>,tool!="other"}))
      + (sum(leasehold_dispatch_calls_in_flight{<<.LabelMatchers>>}) or vector(0))
