# Allows egress to an in-cluster trace collector that accepts OTLP over HTTP on port 4318. Set its
# address in the overlay's config.yaml:
#
#   tracing: {endpoint: "http://collector.observability.svc:4318"}
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

resources:
  - network.yaml
