# Every process, without the database. An overlay adds the image version, your settings and the Secrets
# listed in ../README.md.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

namespace: leasehold

labels:
  - pairs:
      app.kubernetes.io/part-of: leasehold
    includeTemplates: true # network.yaml selects pods by this label

resources:
  - namespace.yaml
  - migrate.yaml
  - migrate-down.yaml
  - worker.yaml
  - dispatcher.yaml
  - reconciler.yaml
  - console.yaml
  - audit.yaml
  - network.yaml

configMapGenerator:
  # All processes share one file, because dispatchers and reconcilers must see the same tools and some
  # settings of one process limit those of another. The name includes a hash of the content, so a change
  # restarts the pods.
  - name: leasehold-config
    files:
      - config.yaml
