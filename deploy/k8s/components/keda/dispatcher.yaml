apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata:
  name: leasehold-dispatcher
  namespace: leasehold
spec:
  scaleTargetRef:
    name: leasehold-dispatcher
  # With zero replicas, new work would wait for KEDA's next poll.
  minReplicaCount: 2
  maxReplicaCount: 10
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
              value: 2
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
        threshold: "50"
        # As in deploy/prometheus/adapter.yaml.
        query: >-
          sum(max by (tool) (leasehold_operations_prepared{namespace="leasehold",tool!="other"}))
          + (sum(leasehold_dispatch_calls_in_flight{namespace="leasehold"}) or vector(0))
