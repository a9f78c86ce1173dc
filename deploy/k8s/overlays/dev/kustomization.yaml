# One replica of each process, PostgreSQL and an example service, for a cluster on a laptop
# (docs/operations/kustomize.md). The passwords below are not secret.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization

namespace: leasehold

resources:
  - ../../base
  - postgres.yaml
  - payments.yaml
  - state.yaml

components:
  - ../../components/config-hash
  - ../../components/roles

patches:
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: leasehold-reconciler, namespace: leasehold}
      spec:
        template:
          spec:
            containers:
              - name: reconciler
                env:
                  - {name: STATE_DIRECTORY, value: /var/lib/leasehold}
                volumeMounts:
                  - {name: state, mountPath: /var/lib/leasehold}
            volumes:
              - name: state
                persistentVolumeClaim: {claimName: leasehold-state}

images:
  - name: leasehold
    newTag: dev
  - name: leasehold-worker
    newTag: dev
  - name: leasehold-dispatcher
    newTag: dev
  - name: leasehold-reconciler
    newTag: dev
  - name: leasehold-payments
    newTag: dev

replicas:
  - name: leasehold-worker
    count: 1
  - name: leasehold-dispatcher
    count: 1
  - name: leasehold-reconciler
    count: 1
  - name: leasehold-console
    count: 1

configMapGenerator:
  - name: leasehold-config
    behavior: replace
    files:
      - config.yaml

secretGenerator:
  - name: leasehold-passwords
    options: {disableNameSuffixHash: true} # the Job's own hash does not cover the suffix
    literals:
      - postgres=leasehold-dev-only
      - worker=leasehold-dev-only
      - dispatcher=leasehold-dev-only
      - reconciler=leasehold-dev-only
      - operator=leasehold-dev-only
  - name: leasehold-migrator-database
    options: {disableNameSuffixHash: true} # the Job's own hash does not cover the suffix
    literals:
      - dsn=postgres://postgres:leasehold-dev-only@postgres.leasehold.svc/leasehold?sslmode=disable
  - name: leasehold-worker-database
    literals:
      - dsn=postgres://worker:leasehold-dev-only@postgres.leasehold.svc/leasehold?sslmode=disable
  - name: leasehold-dispatcher-database
    literals:
      - dsn=postgres://dispatcher:leasehold-dev-only@postgres.leasehold.svc/leasehold?sslmode=disable
  - name: leasehold-reconciler-database
    literals:
      - dsn=postgres://reconciler:leasehold-dev-only@postgres.leasehold.svc/leasehold?sslmode=disable
  - name: leasehold-operator-database
    literals:
      - dsn=postgres://operator:leasehold-dev-only@postgres.leasehold.svc/leasehold?sslmode=disable
  # Sign in as admin, with leasehold-dev-only. Sessions end with the process.
  - name: leasehold-console
    literals:
      - users=admin admin $argon2id$v=19$m=65536,t=3,p=1$eOrquqf7Mafl4aMWVxGT9g$zushhqOT798ziAOqERDeR/YXDPnoPpziyJ3oaJiO1zA
      - tokens=
      - cookie-keys=
