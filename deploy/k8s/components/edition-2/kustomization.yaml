# Selects edition 2 for every process (docs/reference/editions.md). Releases up to 0.3 refuse it.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

patches:
  - target:
      kind: Deployment
      labelSelector: app.kubernetes.io/name in (leasehold-worker, leasehold-dispatcher, leasehold-reconciler, leasehold-console)
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value: {name: LEASEHOLD_EDITION, value: "2"}
  - target:
      kind: CronJob
      name: leasehold-audit
    patch: |
      - op: add
        path: /spec/jobTemplate/spec/template/spec/containers/0/env/-
        value: {name: LEASEHOLD_EDITION, value: "2"}
