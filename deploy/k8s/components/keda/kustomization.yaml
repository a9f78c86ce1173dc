# Scales like components/hpa, with KEDA instead of prometheus-adapter.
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
