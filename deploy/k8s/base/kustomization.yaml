# Everything that runs in a cluster but the database. An overlay adds a version
# (the images), the settings of its site, and the
# Secrets that the README of this folder lists.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

namespace: leasehold

labels:
  - pairs:
      app.kubernetes.io/part-of: leasehold
    includeTemplates: true # network.yaml goes by it

resources:
  - namespace.yaml
  - migrate.yaml
  - worker.yaml
  - dispatcher.yaml
  - reconciler.yaml
  - console.yaml
  - network.yaml

configMapGenerator:
  # One file for all: dispatcher and reconciler must see the same tools, and
  # several settings of one process are bounded by those of another. The name
  # gets a hash of the content, so a changed file rolls the pods.
  - name: leasehold-config
    files:
      - config.yaml
