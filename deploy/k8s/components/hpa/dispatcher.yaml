apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: leasehold-dispatcher
  namespace: leasehold
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: Deployment
    name: leasehold-dispatcher
  minReplicas: 2
  maxReplicas: 10
  metrics:
    # The metric counts queued operations and calls in flight.
    - type: External
      external:
        metric:
          name: leasehold_dispatcher_demand
        target:
          type: AverageValue
          # The target number of calls per pod. It must not exceed the sum of the tools' slots.
          averageValue: "50"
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
