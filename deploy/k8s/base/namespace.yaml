apiVersion: v1
kind: Namespace
metadata:
  name: leasehold
  labels:
    # Leasehold needs no privileges, so reject any pod that requests one.
    pod-security.kubernetes.io/enforce: restricted
    pod-security.kubernetes.io/audit: restricted
    pod-security.kubernetes.io/warn: restricted
