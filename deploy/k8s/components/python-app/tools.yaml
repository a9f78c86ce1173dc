apiVersion: v1
kind: ServiceAccount
metadata:
  name: app-tools
  namespace: leasehold
automountServiceAccountToken: false
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: app-tools
  namespace: leasehold
  labels:
    app.kubernetes.io/name: app-tools
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/name: app-tools
  strategy:
    type: RollingUpdate
    rollingUpdate:
      maxUnavailable: 0
      maxSurge: 1
  template:
    metadata:
      # The label app.kubernetes.io/part-of would let these pods reach the database.
      labels:
        app.kubernetes.io/name: app-tools
    spec:
      serviceAccountName: app-tools
      automountServiceAccountToken: false
      enableServiceLinks: false
      # This is a ceiling that covers preStop and the longest possible timeout of a tool. The process exits as
      # soon as each running call has ended or reached its own limit.
      terminationGracePeriodSeconds: 3700
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile:
          type: RuntimeDefault
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: app-tools
          matchLabelKeys: [pod-template-hash]
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels:
              app.kubernetes.io/name: app-tools
          matchLabelKeys: [pod-template-hash]
      containers:
        - name: tools
          image: leasehold-app-tools
          command: [python3, -u, -m, leasehold]
          args:
            - tools
            - $(APP_MODULE)
            - --listen=:9122
            - --token-file=/run/secrets/leasehold/app-tools/tokens
          env:
            - name: APP_MODULE
              valueFrom:
                configMapKeyRef: {name: leasehold-app, key: module}
          ports:
            - name: tools
              containerPort: 9122
          # Calls still arrive for a moment after the pod starts to terminate.
          lifecycle:
            preStop:
              sleep:
                seconds: 5
          startupProbe:
            httpGet:
              path: /readyz
              port: tools
            periodSeconds: 2
            failureThreshold: 60
          # This fails only while code blocks the event loop. The restart begins with SIGTERM, so a slow call
          # can still finish.
          livenessProbe:
            httpGet:
              path: /readyz
              port: tools
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 9
          readinessProbe:
            httpGet:
              path: /readyz
              port: tools
            periodSeconds: 5
            timeoutSeconds: 5
            failureThreshold: 2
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
            - name: app-tools
              mountPath: /run/secrets/leasehold/app-tools
              readOnly: true
            - name: tmp
              mountPath: /tmp
      volumes:
        - name: app-tools
          secret:
            secretName: leasehold-app-tools
            defaultMode: 0440
        - name: tmp
          emptyDir: {}
---
apiVersion: v1
kind: Service
metadata:
  name: app-tools
  namespace: leasehold
spec:
  # This is plain HTTP. `leasehold tool entries` prints this name and port by default.
  selector:
    app.kubernetes.io/name: app-tools
  ports:
    - name: tools
      port: 9122
      targetPort: tools
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: app-tools
  namespace: leasehold
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      app.kubernetes.io/name: app-tools
