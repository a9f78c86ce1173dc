# Lets workers call models, and mounts the API keys in the Secret leasehold-models.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

resources:
  - network.yaml

patches:
  - target:
      kind: Deployment
      name: leasehold-worker
    patch: |
      - op: add
        path: /spec/template/spec/volumes/-
        value:
          name: models
          secret:
            secretName: leasehold-models
            optional: true
            defaultMode: 0440
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value: {name: models, mountPath: /run/secrets/leasehold/models, readOnly: true}
