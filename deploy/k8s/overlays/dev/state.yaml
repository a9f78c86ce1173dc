# Has the reconciler's heartbeat file, so that a restart of the whole cluster needs no operator.
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: leasehold-state
spec:
  accessModes: [ReadWriteOnce]
  resources:
    requests:
      storage: 16Mi
