apiVersion: v1
kind: ServiceAccount
metadata:
  name: leasehold-dispatcher
automountServiceAccountToken: false
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: leasehold-dispatcher
  labels:
    app.kubernetes.io/name: leasehold-dispatcher
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: leasehold-dispatcher
  # Longer than a new pod may wait for the schema: a roll-out that waits for the
  # migration has not failed.
  progressDeadlineSeconds: 1500
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 0
      maxSurge: 1
  template:
    metadata:
      labels:
        app.kubernetes.io/name: leasehold-dispatcher
    spec:
      serviceAccountName: leasehold-dispatcher
      # Only components/witness-configmap needs the Kubernetes API. A Service's variables are not settings.
      automountServiceAccountToken: false
      enableServiceLinks: false
      # dispatcher.drain_timeout, and time to store the answers. Killed earlier,
      # each request in flight becomes a doubt.
      terminationGracePeriodSeconds: 75
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        # One lost node or zone should not take all of them.
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: leasehold-dispatcher
          matchLabelKeys: [pod-template-hash]
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: leasehold-dispatcher
          matchLabelKeys: [pod-template-hash]
      initContainers:
        # Waits for the migration Job of this version, with this process's own login:
        # it has no right to change the schema.
        - name: schema
          image: leasehold
          args: [migrate, status, --wait, 20m]
          env:
            - name: LEASEHOLD_DATABASE_DSN_FILE
              value: /run/secrets/leasehold/database/dsn
          resources:
            requests:
              cpu: 10m
              memory: 32Mi
            limits:
              memory: 64Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities:
              drop: [ALL]
          volumeMounts:
            - name: database
              mountPath: /run/secrets/leasehold/database
              readOnly: true
      containers:
        - name: dispatcher
          image: leasehold-dispatcher
          env:
            - name: LEASEHOLD_CONFIG
              value: /etc/leasehold/config.yaml
            - name: LEASEHOLD_DATABASE_DSN_FILE
              value: /run/secrets/leasehold/database/dsn
            - name: LEASEHOLD_HTTP_LISTEN
              value: ":9102"
            - name: GOMEMLIMIT
              valueFrom:
                resourceFieldRef:
                  resource: limits.memory
          ports:
            - name: admin
              containerPort: 9102
          # Alive: its loops make progress. The database is not asked, so that
          # an outage does not restart every pod, at boot or later.
          startupProbe:
            httpGet:
              path: /livez
              port: admin
            periodSeconds: 2
            failureThreshold: 30
          livenessProbe:
            httpGet:
              path: /livez
              port: admin
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 3
          # Ready: the database answers, its schema fits, and it may be written.
          readinessProbe:
            httpGet:
              path: /readyz
              port: admin
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
          resources:
            requests:
              cpu: 100m
              memory: 128Mi
            # No limit on CPU: a throttled process misses renewals and deadlines
            # that it had the time for.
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
      volumes:
        - name: config
          configMap:
            name: leasehold-config
        - name: database
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: leasehold-dispatcher-database}
              - configMap: {name: leasehold-database-ca, optional: true}
        - name: tools
          secret:
            # Credentials of the tools, one file each, which the tools' settings
            # name. Only the processes that send mount them.
            secretName: leasehold-tools
            defaultMode: 0440
            optional: true
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: leasehold-dispatcher
spec:
  # A drained node takes one at a time; a pod that is not ready holds up no drain.
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: leasehold-dispatcher
