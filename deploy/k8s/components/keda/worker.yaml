apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: leasehold-worker
  namespace: leasehold
spec:
  scaleTargetRef:
    name: leasehold-worker
  # With zero replicas, new work would wait for KEDA's next poll.
  minReplicaCount: 2
  maxReplicaCount: 20
  pollingInterval: 15
  # If Prometheus is unreachable, keep the current pods, and at least four.
  fallback:
    failureThreshold: 4
    replicas: 4
    behavior: currentReplicasIfHigher
  advanced:
    horizontalPodAutoscalerConfig:
      behavior:
        scaleUp:
          policies:
            - type: Pods
              value: 4
              periodSeconds: 60
        scaleDown:
          stabilizationWindowSeconds: 600
          policies:
            - type: Pods
              value: 1
              periodSeconds: 60
  triggers:
    - type: prometheus
      metricType: AverageValue
      metadata:
        serverAddress: http://prometheus-operated.monitoring.svc:9090
        threshold: "80"
        # As in deploy/prometheus/adapter.yaml.
        query: >-
          (sum(max by (workflow, queue) (leasehold_runs_ready{namespace="leasehold"})
          and on (workflow, queue) leasehold_worker_serves{namespace="leasehold",job="leasehold-worker"}) or vector(0))
          + (sum(leasehold_worker_slots_in_use{namespace="leasehold",job="leasehold-worker"}) or vector(0))
