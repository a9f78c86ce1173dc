# The template of the Job that returns the database to the previous release (docs/operations/kustomize.md).
# It never runs by itself. Unlike a suspended Job, a CronJob can change, and no tool waits for it to complete.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: leasehold-migrate-down
  labels:
    app.kubernetes.io/name: leasehold-migrate-down
  annotations:
    # This keeps Argo CD from reporting the whole application as suspended.
    argocd.argoproj.io/ignore-healthcheck: "true"
spec:
  suspend: true
  schedule: "0 0 1 1 *" # required, but unused
  jobTemplate:
    metadata:
      labels:
        app.kubernetes.io/name: leasehold-migrate-down
    spec:
      # A late retry could revert the next upgrade.
      backoffLimit: 0
      activeDeadlineSeconds: 3600
      template:
        metadata:
          labels:
            # Every network policy for the migration Job then covers this pod, including the user's own.
            app.kubernetes.io/name: leasehold-migrate
            app.kubernetes.io/component: migrate-down
        spec:
          serviceAccountName: leasehold-migrate
          automountServiceAccountToken: false
          enableServiceLinks: false
          restartPolicy: Never
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            fsGroup: 65532
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: migrate-down
              image: leasehold
              args: [migrate, down]
              env:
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
                - name: database
                  mountPath: /run/secrets/leasehold/database
                  readOnly: true
          volumes:
            - name: database
              projected:
                defaultMode: 0440
                sources:
                  - secret: {name: leasehold-migrator-database}
                  - configMap: {name: leasehold-database-ca, optional: true}
