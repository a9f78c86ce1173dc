# Additions to every pod and to each role's, some of which replace others.
enabled: true
image: registry.example.com/shop:v3
fingerprint: f01234567
env:
  APPROVAL_LIMIT: 5000
  DRY_RUN: false
  NODE: {valueFrom: {fieldRef: {fieldPath: spec.nodeName}}}
pod:
  labels: {team: shop}
  annotations: {example.com/owner: shop}
  env: {REGION: eu-1}
  sidecars: [{name: proxy, image: registry.example.com/proxy:v1, args: [--port=5432]}]
  volumes: [{name: roots, configMap: {name: database-roots}}]
  volumeMounts: [{name: roots, mountPath: /etc/roots, readOnly: true}]
  spec: {dnsConfig: {options: [{name: ndots, value: "2"}]}}
worker:
  pod:
    labels: {team: workflows}
    annotations: {example.com/profile: "true"}
    env: {REGION: eu-2, POD: {valueFrom: {fieldRef: {fieldPath: metadata.name}}}}
    sidecars:
      - {name: proxy, image: registry.example.com/proxy:v2}
      - {name: app, image: registry.example.com/app:v3}
    volumes: [{name: scratch, emptyDir: {}}]
    volumeMounts: [{name: scratch, mountPath: /scratch}]
    spec: {securityContext: {runAsNonRoot: true, runAsUser: 1000, fsGroup: 1000}}
dispatcher:
  pod:
    labels: {egress: tools}
    volumes: [{name: roots, secret: {secretName: tool-roots}}]
reconciler:
  pod:
    volumeMounts: [{name: roots, mountPath: /etc/roots, subPath: reconciler}]
console:
  pod:
    spec: {hostAliases: [{ip: 192.0.2.7, hostnames: [id.example.com]}]}
migrate:
  pod:
    annotations: {sidecar.istio.io/inject: "false"}
    env: {PGCONNECT_TIMEOUT: 30}
