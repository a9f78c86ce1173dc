# The production overlay on a CloudNativePG cluster with synchronous commits. It needs the CloudNativePG
# operator.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - ../production
  - ../../database/cnpg

components:
  - ../../components/config-hash
  - ../../components/roles
  # - ../../database/cnpg-backup # needs a bucket: see "Backups" in deploy/k8s/README.md
  - ../../components/version # applies to the images that the other components add

configMapGenerator:
  - name: leasehold-config
    namespace: leasehold
    behavior: replace
    files:
      - config.yaml

patches:
  # Restrict database egress to this cluster.
  - target:
      kind: NetworkPolicy
      name: leasehold-database
    patch: |
      - op: add
        path: /spec/egress/0/to
        value:
          - namespaceSelector:
              matchLabels:
                kubernetes.io/metadata.name: leasehold-database
            podSelector:
              matchLabels:
                cnpg.io/cluster: leasehold-db
