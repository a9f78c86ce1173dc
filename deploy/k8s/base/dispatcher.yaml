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
        app.kubernetes.io/name: leasehold-dispatcher
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: leasehold-tmp
    spec:
      serviceAccountName: leasehold-dispatcher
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
              memory: 128Mi
            # There is no CPU limit, because a throttled process misses renewals and deadlines.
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
              - secret: {name: leasehold-dispatcher-database}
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
  name: leasehold-dispatcher
spec:
  # A node drain evicts one pod at a time. An unready pod does not block the drain.
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: leasehold-dispatcher
    # The audit's pods have that label too. A Job's pod would block every eviction, because maxUnavailable
    # needs an owner with a replica count.
    matchExpressions:
      - key: app.kubernetes.io/component
        operator: NotIn
        values: [audit]
