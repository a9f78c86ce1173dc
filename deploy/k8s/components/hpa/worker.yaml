apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: leasehold-worker
  namespace: leasehold
spec:
  scaleTargetRef:
    apiVersion: apps/v1
    kind: Deployment
    name: leasehold-worker
  minReplicas: 2
  maxReplicas: 20
  metrics:
    # The metric counts queued and executing runs. With the queue alone, busy workers would be removed as
    # soon as it was empty.
    - type: External
      external:
        metric:
          name: leasehold_worker_demand
        target:
          type: AverageValue
          # This is below worker.slots, so that slots are free when a worker is lost.
          averageValue: "80"
  behavior:
    scaleUp:
      policies:
        - type: Pods
          value: 4
          periodSeconds: 60
    # Removing a worker is safe, but other workers must take over its runs.
    scaleDown:
      stabilizationWindowSeconds: 600
      policies:
        - type: Pods
          value: 1
          periodSeconds: 60
