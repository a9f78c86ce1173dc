# Scales workers and dispatchers by their queued and active work. prometheus-adapter serves the metrics
# with the rules in deploy/prometheus/adapter.yaml. Reconcilers are not scaled, because more of them do
# not reduce a backlog of unknown operations.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

resources:
  - worker.yaml
  - dispatcher.yaml

patches:
  # Remove the replica count, or each `kubectl apply` would reset it.
  - target:
      kind: Deployment
      name: leasehold-(worker|dispatcher)
    patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata:
        name: any
      spec:
        replicas: null
