apiVersion: v1
kind: ServiceAccount
metadata:
  name: leasehold-migrate
automountServiceAccountToken: false
---
# A Job's pod template is immutable, so the Job is named by a hash of its content. Another
# image or login gives a new Job, and so does another configuration with components/config-hash.
# New pods wait for the schema.
apiVersion: batch/v1
kind: Job
metadata:
  name: leasehold-migrate
  labels:
    app.kubernetes.io/name: leasehold-migrate
  annotations:
    # Kustomize appends the hash after all overlays, as for a generated ConfigMap.
    internal.config.kubernetes.io/needsHashSuffix: enabled
    # This keeps Argo CD from reporting a finished Job as drift.
    argocd.argoproj.io/hook: Sync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation
spec:
  # Migrations can run concurrently and be killed at any time. A database lock serializes them, and each
  # is one transaction or can be repeated.
  backoffLimit: 6
  activeDeadlineSeconds: 900
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels:
        app.kubernetes.io/name: leasehold-migrate
    spec:
      serviceAccountName: leasehold-migrate
      automountServiceAccountToken: false
      enableServiceLinks: false
      # With OnFailure, Kubernetes would delete a failed pod and its log.
      restartPolicy: Never
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      containers:
        - name: migrate
          image: leasehold
          args: [migrate, up]
          env:
            # The Job changes nothing if the new pods would refuse this file.
            - name: LEASEHOLD_CONFIG
              value: /etc/leasehold/config.yaml
            - name: LEASEHOLD_DATABASE_DSN_FILE
              value: /run/secrets/leasehold/database/dsn
          resources:
            requests:
              cpu: 50m
              memory: 64Mi
            limits:
              memory: 128Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: config
              mountPath: /etc/leasehold
              readOnly: true
            - name: database
              mountPath: /run/secrets/leasehold/database
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: leasehold-config
        - name: database
          projected:
            defaultMode: 0440
            sources:
              # This is the only login that can change the schema. Only the migration Jobs have it.
              - secret: {name: leasehold-migrator-database}
              - configMap: {name: leasehold-database-ca, optional: true}
