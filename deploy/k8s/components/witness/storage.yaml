apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: leasehold-witness
  namespace: leasehold
spec:
  # Set storageClassName. The default class rarely supports shared access.
  accessModes: [ReadWriteMany]
  resources:
    requests:
      storage: 16Mi
