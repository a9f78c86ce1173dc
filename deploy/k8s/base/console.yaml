apiVersion: v1
kind: ServiceAccount
metadata:
  name: leasehold-console
automountServiceAccountToken: false
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: leasehold-console
  labels:
    app.kubernetes.io/name: leasehold-console
spec:
  # Sessions are encrypted cookies, so any replica can serve any user.
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: leasehold-console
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
        app.kubernetes.io/name: leasehold-console
      annotations:
        cluster-autoscaler.kubernetes.io/safe-to-evict-local-volumes: leasehold-tmp
    spec:
      serviceAccountName: leasehold-console
      # Only components/witness-configmap needs the Kubernetes API. Service variables would be read as
      # settings.
      automountServiceAccountToken: false
      enableServiceLinks: false
      # This covers the preStop pause, 5s for requests in flight and 15s for shutdown.
      terminationGracePeriodSeconds: 30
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
              app.kubernetes.io/name: leasehold-console
          matchLabelKeys: [pod-template-hash]
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: leasehold-console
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
        - name: console
          image: leasehold
          args: [console]
          env:
            - name: LEASEHOLD_CONFIG
              value: /etc/leasehold/config.yaml
            - name: LEASEHOLD_DATABASE_DSN_FILE
              value: /run/secrets/leasehold/database/dsn
            - name: LEASEHOLD_HTTP_LISTEN
              value: ":9105"
            - name: GOMEMLIMIT
              valueFrom:
                resourceFieldRef:
                  resource: limits.memory
            - name: LEASEHOLD_CONSOLE_LISTEN
              value: ":8080"
            - name: LEASEHOLD_CONSOLE_USERS_FILE
              value: /run/secrets/leasehold/console/users
            - name: LEASEHOLD_CONSOLE_TOKENS_FILE
              value: /run/secrets/leasehold/console/tokens
            - name: LEASEHOLD_CONSOLE_COOKIE_KEYS_FILE
              value: /run/secrets/leasehold/console/cookie-keys
          ports:
            - name: admin
              containerPort: 9105
            - name: http
              containerPort: 8080
          # The pod leaves the Service while it is being stopped, so requests still arrive for a moment.
          # The pause keeps it listening.
          lifecycle:
            preStop:
              sleep:
                seconds: 5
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
          # Readiness means that the database is reachable and has a compatible schema. It need not be
          # writable, because operators use the console during such outages.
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
            # There is no CPU limit, as for the other processes.
            limits:
              memory: 512Mi # 5,000 event streams take about 400 MiB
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
            - name: console
              mountPath: /run/secrets/leasehold/console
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
              # The console performs operator actions, so it uses the operator's login.
              - secret: {name: leasehold-operator-database}
              - configMap: {name: leasehold-database-ca, optional: true}
        - name: console
          secret:
            # The console's users, tokens and cookie keys.
            secretName: leasehold-console
            defaultMode: 0440
        - name: leasehold-tmp
          emptyDir: {}
---
apiVersion: v1
kind: Service
metadata:
  name: leasehold-console
spec:
  # This is plain HTTP. The ingress terminates TLS, and console.public_url is its address.
  selector:
    app.kubernetes.io/name: leasehold-console
  ports:
    - name: http
      port: 80
      targetPort: http
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: leasehold-console
spec:
  # A node drain evicts one pod at a time. An unready pod does not block the drain.
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: leasehold-console
