# It declares no data, so applying it again keeps what the reconcilers wrote.
apiVersion: v1
kind: ConfigMap
metadata:
  name: leasehold-witness
  namespace: leasehold
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: leasehold-witness-reader
  namespace: leasehold
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [leasehold-witness]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: leasehold-witness-reader
  namespace: leasehold
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: leasehold-witness-reader}
subjects:
  - {kind: ServiceAccount, name: leasehold-worker, namespace: leasehold}
  - {kind: ServiceAccount, name: leasehold-dispatcher, namespace: leasehold}
---
# Reconcilers advance the witness. Operators acknowledge a failover from the console's pod.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: leasehold-witness-writer
  namespace: leasehold
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [leasehold-witness]
    verbs: [get, update]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: leasehold-witness-writer
  namespace: leasehold
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: leasehold-witness-writer}
subjects:
  - {kind: ServiceAccount, name: leasehold-reconciler, namespace: leasehold}
  - {kind: ServiceAccount, name: leasehold-console, namespace: leasehold}
