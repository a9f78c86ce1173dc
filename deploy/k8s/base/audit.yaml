# The template of the Jobs that ../audit.sh creates to run `leasehold failover audit`. Its pod has what a
# dispatcher has, but with the operator's login.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: leasehold-audit
  labels:
    app.kubernetes.io/name: leasehold-audit
  annotations:
    # This keeps Argo CD from reporting the whole application as suspended.
    argocd.argoproj.io/ignore-healthcheck: "true"
spec:
  suspend: true
  schedule: "0 0 1 1 *" # required, but unused
  # These limits also apply to Jobs that kubectl creates from the template.
  successfulJobsHistoryLimit: 20
  failedJobsHistoryLimit: 20
  jobTemplate:
    metadata:
      labels:
        app.kubernetes.io/name: leasehold-audit
    spec:
      # The operator reads the output of a failed audit before running another.
      backoffLimit: 0
      activeDeadlineSeconds: 3600
      template:
        metadata:
          labels:
            # Every network policy that lets dispatchers reach a tool then covers this pod, including the
            # user's own. No ReplicaSet adopts the pod, because its Job owns it.
            app.kubernetes.io/name: leasehold-dispatcher
            app.kubernetes.io/component: audit
        spec:
          # This account can read the witness, and has any workload identity that the tools expect.
          serviceAccountName: leasehold-dispatcher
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
            - name: audit
              image: leasehold
              args: [failover, audit] # a dry run
              env:
                - name: LEASEHOLD_CONFIG
                  value: /etc/leasehold/config.yaml
                - name: LEASEHOLD_DATABASE_DSN_FILE
                  value: /run/secrets/leasehold/database/dsn
                - name: GOMEMLIMIT
                  valueFrom:
                    resourceFieldRef:
                      resource: limits.memory
              resources:
                requests:
                  cpu: 100m
                  memory: 128Mi
                limits:
                  memory: 512Mi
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
                - name: tools
                  mountPath: /run/secrets/leasehold/tools
                  readOnly: true
                - name: leasehold-tmp
                  mountPath: /tmp
          volumes:
            - name: config
              configMap:
                name: leasehold-config
            - name: database
              projected:
                defaultMode: 0440
                sources:
                  - secret: {name: leasehold-operator-database}
                  - configMap: {name: leasehold-database-ca, optional: true}
            - name: tools
              secret:
                secretName: leasehold-tools
                defaultMode: 0440
                optional: true
            - name: leasehold-tmp
              emptyDir: {}
