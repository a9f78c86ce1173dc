apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: leasehold-witness
  namespace: leasehold
spec:
  podSelector:
    matchExpressions:
      - key: app.kubernetes.io/name
        operator: In
        values: [leasehold-worker, leasehold-dispatcher, leasehold-reconciler, leasehold-console]
  policyTypes: [Egress]
  egress:
    # Replace this example range with one that covers the addresses and port of
    # `kubectl -n default get endpointslice kubernetes`. A wide range would let workers reach tools.
    - to:
        - ipBlock:
            cidr: 192.0.2.0/24
      ports:
        - port: 443
          protocol: TCP
        - port: 6443
          protocol: TCP
