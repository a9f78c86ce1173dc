apiVersion: v1
kind: Service
metadata:
  name: leasehold-worker-metrics
  namespace: leasehold
  labels:
    app.kubernetes.io/name: leasehold-worker
    app.kubernetes.io/component: metrics
spec:
  clusterIP: None
  # Scrape unready pods too, because their metrics matter most.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: leasehold-worker
  ports:
    - name: admin
      port: 9101
      targetPort: admin
---
apiVersion: v1
kind: Service
metadata:
  name: leasehold-dispatcher-metrics
  namespace: leasehold
  labels:
    app.kubernetes.io/name: leasehold-dispatcher
    app.kubernetes.io/component: metrics
spec:
  clusterIP: None
  # Scrape unready pods too, because their metrics matter most.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: leasehold-dispatcher
  ports:
    - name: admin
      port: 9102
      targetPort: admin
---
apiVersion: v1
kind: Service
metadata:
  name: leasehold-reconciler-metrics
  namespace: leasehold
  labels:
    app.kubernetes.io/name: leasehold-reconciler
    app.kubernetes.io/component: metrics
spec:
  clusterIP: None
  # Scrape unready pods too, because their metrics matter most.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: leasehold-reconciler
  ports:
    - name: admin
      port: 9103
      targetPort: admin
---
apiVersion: v1
kind: Service
metadata:
  name: leasehold-console-metrics
  namespace: leasehold
  labels:
    app.kubernetes.io/name: leasehold-console
    app.kubernetes.io/component: metrics
spec:
  clusterIP: None
  # Scrape unready pods too, because their metrics matter most.
  publishNotReadyAddresses: true
  selector:
    app.kubernetes.io/name: leasehold-console
  ports:
    - name: admin
      port: 9105
      targetPort: admin
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: leasehold
  namespace: leasehold
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels:
      app.kubernetes.io/component: metrics
  endpoints:
    - port: admin
      path: /metrics
      interval: 15s
