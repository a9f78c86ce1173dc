# Adds the login "submitter", for applications that submit tasks through the database. Its
# password is the key "submitter" of the Secret leasehold-passwords. List it after components/roles.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

patches:
  - target:
      kind: Job
      name: leasehold-migrate.*
    patch: |
      - op: add
        path: /spec/template/spec/initContainers/0/args/-
        value: --login=submitter=submitter
      - op: add
        path: /spec/template/spec/initContainers/0/args/-
        value: --password-file=submitter=/run/secrets/leasehold/passwords/submitter
