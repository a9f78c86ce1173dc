apiVersion: v1
kind: Service
metadata:
  name: leasehold-callbacks
  namespace: leasehold
spec:
  # This is plain HTTP. The ingress terminates TLS.
  selector:
    app.kubernetes.io/name: leasehold-reconciler
  ports:
    - name: callbacks
      port: 80
      targetPort: callbacks
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: leasehold-callbacks
  namespace: leasehold
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: leasehold-reconciler
  policyTypes: [Ingress]
  ingress:
    # kubectl label namespace NAMESPACE leasehold-callbacks=allowed
    - from:
        - namespaceSelector:
            matchLabels:
              leasehold-callbacks: allowed
      ports:
        - port: callbacks
          protocol: TCP
