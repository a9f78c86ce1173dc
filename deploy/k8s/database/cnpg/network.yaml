apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: default-deny
  namespace: leasehold-database
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: leasehold-db
  namespace: leasehold-database
spec:
  # This also selects the cluster's Jobs (initdb, join).
  podSelector:
    matchLabels:
      cnpg.io/cluster: leasehold-db
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: leasehold
          podSelector:
            matchLabels:
              app.kubernetes.io/part-of: leasehold
        # Applications that submit tasks: kubectl label namespace NAMESPACE leasehold-submit=allowed
        - namespaceSelector:
            matchLabels:
              leasehold-submit: allowed
      ports:
        - port: 5432
          protocol: TCP
    # Replication, and the operator's status checks of each instance.
    - from:
        - podSelector:
            matchLabels:
              cnpg.io/cluster: leasehold-db
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: cnpg-system
          podSelector:
            matchLabels:
              app.kubernetes.io/name: cloudnative-pg
      ports:
        - port: 5432
          protocol: TCP
        - port: 8000
          protocol: TCP
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - port: 9187
          protocol: TCP
  egress:
    - to:
        - podSelector:
            matchLabels:
              cnpg.io/cluster: leasehold-db
      ports:
        - port: 5432
          protocol: TCP
        - port: 8000
          protocol: TCP
    - to:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: kube-system
        - ipBlock:
            cidr: 169.254.20.10/32
      ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
    # Each instance reads the current primary from the Kubernetes API. The API's address differs between
    # clusters, so only its ports are listed.
    - ports:
        - port: 443
          protocol: TCP
        - port: 6443
          protocol: TCP
