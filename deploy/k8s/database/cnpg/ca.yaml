# CloudNativePG renews its CA a week before it expires, and a pod cannot mount another namespace's
# Secret. This CronJob keeps the certificate, without its key, in the ConfigMap leasehold-database-ca.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: leasehold-publish-ca
  namespace: leasehold-database
spec:
  schedule: "*/15 * * * *"
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 600
      ttlSecondsAfterFinished: 3600
      template:
        metadata:
          labels:
            app.kubernetes.io/name: leasehold-publish-ca
        spec:
          serviceAccountName: leasehold-publish-ca
          restartPolicy: Never # a failed pod keeps its log
          securityContext:
            runAsNonRoot: true
            runAsUser: 65532
            runAsGroup: 65532
            seccompProfile:
              type: RuntimeDefault
          containers:
            - name: kubectl
              image: registry.k8s.io/kubectl:v1.34.3
              args: [apply, --server-side, --force-conflicts, --validate=false, --kustomize, /ca]
              resources:
                requests:
                  cpu: 10m
                  memory: 64Mi
                limits:
                  memory: 256Mi
              securityContext:
                allowPrivilegeEscalation: false
                readOnlyRootFilesystem: true
                capabilities:
                  drop: [ALL]
              volumeMounts:
                - {name: ca, mountPath: /ca, readOnly: true}
          volumes:
            - name: ca
              projected:
                sources:
                  - configMap: {name: leasehold-publish-ca}
                  - secret:
                      name: leasehold-db-ca
                      items: [{key: ca.crt, path: ca.crt}]
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: leasehold-publish-ca
  namespace: leasehold-database
data:
  kustomization.yaml: |
    configMapGenerator:
      - name: leasehold-database-ca
        namespace: leasehold
        files: [ca.crt]
        options: {disableNameSuffixHash: true}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: leasehold-publish-ca
  namespace: leasehold-database
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: leasehold-publish-ca
  namespace: leasehold
rules:
  - apiGroups: [""]
    resources: [configmaps]
    resourceNames: [leasehold-database-ca]
    verbs: [get, create, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: leasehold-publish-ca
  namespace: leasehold
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: leasehold-publish-ca}
subjects:
  - {kind: ServiceAccount, name: leasehold-publish-ca, namespace: leasehold-database}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: leasehold-publish-ca
  namespace: leasehold-database
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: leasehold-publish-ca
  policyTypes: [Egress]
  egress:
    # The Kubernetes API.
    - ports:
        - port: 443
          protocol: TCP
        - port: 6443
          protocol: TCP
