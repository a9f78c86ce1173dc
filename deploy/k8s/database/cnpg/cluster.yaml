apiVersion: postgresql.cnpg.io/v1
kind: Cluster
metadata:
  name: leasehold-db
  namespace: leasehold-database
spec:
  instances: 3
  imageName: ghcr.io/cloudnative-pg/postgresql:17.6

  # Leasehold resumes by itself after a switchover (contract.platform_fences).
  primaryUpdateStrategy: unsupervised
  primaryUpdateMethod: switchover

  postgresql:
    # A commit is acknowledged when a standby has it too, and not otherwise: with
    # one standby left commits go on, with none they wait. A server that might lack
    # some of them is not made the primary.
    synchronous:
      method: any
      number: 1
      dataDurability: required
      failoverQuorum: true
    parameters:
      synchronous_commit: "on"
      # 14 for each process, at the most that the autoscalers make of them.
      max_connections: "600"
      # A client that has gone is noticed before its lease is.
      tcp_keepalives_idle: "10"
      tcp_keepalives_interval: "5"
      tcp_keepalives_count: "3"
    pg_hba:
      - hostnossl all all all reject

  bootstrap:
    initdb:
      database: leasehold
      # Whoever migrates owns the database and may make roles; no process has it.
      owner: migrator
      secret:
        name: leasehold-db-migrator
      postInitSQL:
        - ALTER ROLE migrator CREATEROLE
        - GRANT pg_signal_backend, pg_read_all_stats TO migrator WITH ADMIN OPTION

  enableSuperuserAccess: false

  affinity:
    enablePodAntiAffinity: true
    podAntiAffinityType: required
    topologyKey: kubernetes.io/hostname

  resources:
    requests:
      cpu: "1"
      memory: 2Gi
    limits:
      memory: 2Gi

  # Backups are the site's: spec.plugins names where they go. A restore needs the
  # witness from before.
  storage:
    size: 50Gi
  walStorage:
    size: 20Gi
