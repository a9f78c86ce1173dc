# A three-server PostgreSQL cluster in its own namespace, managed by the CloudNativePG operator.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - namespace.yaml
  - cluster.yaml
  - network.yaml
  - ca.yaml
