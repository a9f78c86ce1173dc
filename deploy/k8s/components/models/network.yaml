apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: leasehold-models
  namespace: leasehold
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: leasehold-worker
  policyTypes: [Egress]
  egress:
    # A model server or gateway in the cluster: kubectl label namespace NAMESPACE leasehold-models=allowed
    - to:
        - namespaceSelector:
            matchLabels:
              leasehold-models: allowed
    # A hosted model. Replace this example range with the provider's, and keep tools out of it.
    - to:
        - ipBlock:
            cidr: 198.51.100.0/24
      ports:
        - port: 443
          protocol: TCP
