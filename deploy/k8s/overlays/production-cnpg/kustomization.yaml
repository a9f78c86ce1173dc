# production, on a CloudNativePG cluster with synchronous commits. Needs the operator.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

resources:
  - ../production
  - ../../database/cnpg

components:
  - ../../components/roles
  - ../../components/version # for what the others have added

configMapGenerator:
  - name: leasehold-config
    namespace: leasehold
    behavior: replace
    files:
      - config.yaml

patches:
  # The database is known here, so nobody may reach another.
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
