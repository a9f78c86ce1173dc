apiVersion: v1
kind: ServiceAccount
metadata:
  name: leasehold-reconciler
automountServiceAccountToken: false
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: leasehold-reconciler
  labels:
    app.kubernetes.io/name: leasehold-reconciler
spec:
  # Both replicas work, and row locks divide the work between them. If one is lost, the other takes over
  # at once. A backlog is no reason to add more.
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: leasehold-reconciler
  # This exceeds a new pod's wait for the schema, so a slow migration does not fail the rollout.
  progressDeadlineSeconds: 1500
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 0
      maxSurge: 1
  template:
    metadata:
      labels:
        app.kubernetes.io/name: leasehold-reconciler
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: leasehold-tmp
    spec:
      serviceAccountName: leasehold-reconciler
      # Only components/witness-configmap needs the Kubernetes API. Service variables would be read as
      # settings.
      automountServiceAccountToken: false
      enableServiceLinks: false
      # This covers the longest possible call, which takes an hour. The process exits as soon as its calls
      # have ended. After an earlier kill, each call in flight becomes unknown.
      terminationGracePeriodSeconds: 3700
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        # Spread the pods, so that some survive the loss of a node or zone.
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: leasehold-reconciler
          matchLabelKeys: [pod-template-hash]
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: leasehold-reconciler
          matchLabelKeys: [pod-template-hash]
      initContainers:
        # This waits for the migration Job of this version. It uses the process's own login, which cannot
        # change the schema.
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
        - name: reconciler
          image: leasehold-reconciler
          env:
            - name: LEASEHOLD_CONFIG
              value: /etc/leasehold/config.yaml
            - name: LEASEHOLD_DATABASE_DSN_FILE
              value: /run/secrets/leasehold/database/dsn
            # Without a witness, the heartbeat file lasts as long as the pod. Every overlay has a witness or a lasting disk.
            - name: STATE_DIRECTORY
              value: /tmp
            - name: LEASEHOLD_HTTP_LISTEN
              value: ":9103"
            - name: GOMEMLIMIT
              valueFrom:
                resourceFieldRef:
                  resource: limits.memory
          ports:
            - name: admin
              containerPort: 9103
          # Liveness means that the loops make progress. It does not query the database, so an outage
          # restarts no pod, at start-up or later.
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
          # Readiness means that the database is reachable, writable and has a compatible schema.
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
              memory: 64Mi
            # There is no CPU limit, because a throttled process misses renewals and deadlines.
            limits:
              memory: 256Mi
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
              - secret: {name: leasehold-reconciler-database}
              - configMap: {name: leasehold-database-ca, optional: true}
        - name: tools
          secret:
            # Tool credentials, one file each, named in the tools' settings. Only dispatchers,
            # reconcilers and the audit mount them.
            secretName: leasehold-tools
            defaultMode: 0440
            optional: true
        - name: leasehold-tmp
          emptyDir: {}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: leasehold-reconciler
spec:
  # A node drain evicts one pod at a time. An unready pod does not block the drain.
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: leasehold-reconciler
