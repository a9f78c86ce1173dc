# Workers cannot reach tools, so a stale worker cannot cause an effect. Probes come from the node, which
# policies do not block.
#
# The network plugin must support NetworkPolicy. Other plugins silently ignore these objects.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: default-deny
spec:
  podSelector: {}
  policyTypes: [Ingress, Egress]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: leasehold-names
spec:
  podSelector: {}
  policyTypes: [Egress]
  egress:
    - to:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: kube-system
        # The node-local DNS cache, if the cluster has one.
        - ipBlock:
            cidr: 169.254.20.10/32
      ports:
        - port: 53
          protocol: UDP
        - port: 53
          protocol: TCP
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: leasehold-database
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/part-of: leasehold
  policyTypes: [Egress]
  egress:
    # The database at any address. An overlay can restrict this.
    - ports:
        - port: 5432
          protocol: TCP
        - port: 6432 # PgBouncer
          protocol: TCP
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: leasehold-tools
spec:
  podSelector:
    matchExpressions:
      - key: app.kubernetes.io/name
        operator: In
        values: [leasehold-dispatcher, leasehold-reconciler]
  policyTypes: [Egress]
  egress:
    # Tools on public addresses. Private ranges, which hold the cluster and the cloud's
    # metadata service, need a policy of their own.
    - to:
        - ipBlock:
            cidr: 0.0.0.0/0
            except: [10.0.0.0/8, 100.64.0.0/10, 169.254.0.0/16, 172.16.0.0/12, 192.168.0.0/16]
        - ipBlock:
            cidr: ::/0
            except: [fc00::/7, fe80::/10]
      ports:
        - port: 443
          protocol: TCP
        - port: 80
          protocol: TCP
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: leasehold-metrics
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/part-of: leasehold
  policyTypes: [Ingress]
  ingress:
    - from:
        - namespaceSelector:
            matchLabels:
              kubernetes.io/metadata.name: monitoring
      ports:
        - port: admin
          protocol: TCP
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: leasehold-console
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: leasehold-console
  policyTypes: [Ingress]
  ingress:
    # kubectl label namespace NAMESPACE leasehold-console=allowed
    - from:
        - namespaceSelector:
            matchLabels:
              leasehold-console: allowed
      ports:
        - port: http
          protocol: TCP
