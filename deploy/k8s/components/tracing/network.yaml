apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: leasehold-traces
  namespace: leasehold
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/part-of: leasehold
  policyTypes: [Egress]
  egress:
    # kubectl label namespace NAMESPACE leasehold-traces=allowed
    - to:
        - namespaceSelector:
            matchLabels:
              leasehold-traces: allowed
      # This is the port of the collector's pod, which may differ from that of its Service.
      ports:
        - port: 4318
          protocol: TCP
