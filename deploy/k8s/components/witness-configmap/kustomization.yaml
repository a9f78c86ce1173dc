# Keeps the witness (internal/failover/contract/README.md) in a ConfigMap. Set the API server's address in network.yaml.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

resources:
  - witness.yaml
  - network.yaml

patches:
  - target:
      kind: Deployment
      name: leasehold-(worker|dispatcher|reconciler|console)
    patch: |
      - op: replace
        path: /spec/template/spec/automountServiceAccountToken
        value: true
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: LEASEHOLD_CONTRACT_WITNESS_CONFIGMAP, value: leasehold-witness}
  - target:
      kind: CronJob
      name: leasehold-audit
    patch: |
      - op: replace
        path: /spec/jobTemplate/spec/template/spec/automountServiceAccountToken
        value: true
      - op: add
        path: /spec/jobTemplate/spec/template/spec/containers/0/env/-
        value: {name: LEASEHOLD_CONTRACT_WITNESS_CONFIGMAP, value: leasehold-witness}
  # The migration Job does not read the witness, but validates settings that need one.
  - target:
      kind: Job
      name: leasehold-migrate.*
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: LEASEHOLD_CONTRACT_WITNESS_CONFIGMAP, value: leasehold-witness}
