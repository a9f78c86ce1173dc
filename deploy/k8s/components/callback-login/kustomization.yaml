# Adds the login "callback" for components/callbacks. Its password is the key "callback" of
# the Secret leasehold-passwords. List it after components/roles.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

patches:
  - target:
      kind: Job
      name: leasehold-migrate.*
    patch: |
      - op: add
        path: /spec/template/spec/initContainers/0/args/-
        value: --login=callback=callback
      - op: add
        path: /spec/template/spec/initContainers/0/args/-
        value: --password-file=callback=/run/secrets/leasehold/passwords/callback
