# Keeps the witness, a record of the database's progress, in a file (contract.witness_file). All pods
# must share its storage, which must be separate from the database's and support locks across machines,
# as NFSv4 and CephFS do.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

resources:
  - storage.yaml

patches:
  # The file replaces the ConfigMap that the production overlays use.
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: leasehold-worker, namespace: leasehold}
      spec:
        template:
          spec:
            automountServiceAccountToken: false
            containers:
              - name: worker
                env:
                  - {name: LEASEHOLD_CONTRACT_WITNESS_CONFIGMAP, $patch: delete}
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: leasehold-dispatcher, namespace: leasehold}
      spec:
        template:
          spec:
            automountServiceAccountToken: false
            containers:
              - name: dispatcher
                env:
                  - {name: LEASEHOLD_CONTRACT_WITNESS_CONFIGMAP, $patch: delete}
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: leasehold-reconciler, namespace: leasehold}
      spec:
        template:
          spec:
            automountServiceAccountToken: false
            containers:
              - name: reconciler
                env:
                  - {name: LEASEHOLD_CONTRACT_WITNESS_CONFIGMAP, $patch: delete}
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: leasehold-console, namespace: leasehold}
      spec:
        template:
          spec:
            automountServiceAccountToken: false
            containers:
              - name: console
                env:
                  - {name: LEASEHOLD_CONTRACT_WITNESS_CONFIGMAP, $patch: delete}
  - target:
      kind: Deployment
      name: leasehold-(worker|dispatcher|reconciler|console)
    patch: |
      - op: add
        path: /spec/template/spec/volumes/-
        value:
          name: witness
          persistentVolumeClaim:
            claimName: leasehold-witness
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value:
          name: LEASEHOLD_CONTRACT_WITNESS_FILE
          value: /var/lib/leasehold/witness/beat.json
  # These pods write the file. Reconcilers advance it, and operators acknowledge a failover with the CLI
  # in the console's pod.
  - target:
      kind: Deployment
      name: leasehold-(reconciler|console)
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value:
          name: witness
          mountPath: /var/lib/leasehold/witness
  - target:
      kind: Deployment
      name: leasehold-(worker|dispatcher)
    patch: |
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value:
          name: witness
          mountPath: /var/lib/leasehold/witness
          readOnly: true
  - patch: |
      apiVersion: batch/v1
      kind: CronJob
      metadata: {name: leasehold-audit, namespace: leasehold}
      spec:
        jobTemplate:
          spec:
            template:
              spec:
                automountServiceAccountToken: false
                containers:
                  - name: audit
                    env:
                      - {name: LEASEHOLD_CONTRACT_WITNESS_CONFIGMAP, $patch: delete}
                      - {name: LEASEHOLD_CONTRACT_WITNESS_FILE, value: /var/lib/leasehold/witness/beat.json}
                    volumeMounts:
                      - {name: witness, mountPath: /var/lib/leasehold/witness, readOnly: true}
                volumes:
                  - name: witness
                    persistentVolumeClaim: {claimName: leasehold-witness}
  # The migration Job does not read the witness, but validates settings that need one.
  - patch: |
      apiVersion: batch/v1
      kind: Job
      metadata: {name: leasehold-migrate, namespace: leasehold}
      spec:
        template:
          spec:
            containers:
              - name: migrate
                env:
                  - {name: LEASEHOLD_CONTRACT_WITNESS_CONFIGMAP, $patch: delete}
                  - {name: LEASEHOLD_CONTRACT_WITNESS_FILE, value: /var/lib/leasehold/witness/beat.json}
