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
  # Sessions are sealed cookies, so people may come to either.
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: leasehold-console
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
        app.kubernetes.io/name: leasehold-console
    spec:
      serviceAccountName: leasehold-console
      # Only components/witness-configmap needs the Kubernetes API. A Service's variables are not settings.
      automountServiceAccountToken: false
      enableServiceLinks: false
      # The preStop pause, then 5s for requests under way, and 15s to end.
      terminationGracePeriodSeconds: 30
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
          # It is taken out of the Service at the same time as it is told to stop:
          # requests go on coming for a moment, and find it listening.
          lifecycle:
            preStop:
              sleep:
                seconds: 5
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
          # Ready: the database answers and its schema fits. Not that it may be written:
          # people come here when it may not.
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
            # No limit on CPU, as for the others.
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
            - name: console
              mountPath: /run/secrets/leasehold/console
              readOnly: true
      volumes:
        - name: config
          configMap:
            name: leasehold-config
        - name: database
          projected:
            defaultMode: 0440
            sources:
              # It decides for people, so it logs in as the operator.
              - secret: {name: leasehold-operator-database}
              - configMap: {name: leasehold-database-ca, optional: true}
        - name: console
          secret:
            # Who may come in, and what seals their sessions.
            secretName: leasehold-console
            defaultMode: 0440
---
apiVersion: v1
kind: Service
metadata:
  name: leasehold-console
spec:
  # Plain HTTP: whatever brings people here ends TLS, and console.public_url is
  # its address.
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
  # A drained node takes one at a time; a pod that is not ready holds up no drain.
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: leasehold-console
