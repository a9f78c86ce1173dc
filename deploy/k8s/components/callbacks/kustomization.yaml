# Tools that call back: a port of the reconcilers' own, a login that may do nothing but
# keep what comes, and a Service. Each tool that may has a `callback` section that
# names its signing secret, a file of leasehold-tools. components/callback-login creates the login.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

resources:
  - service.yaml

patches:
  - target:
      kind: Deployment
      name: leasehold-reconciler
    patch: |
      - op: add
        path: /spec/template/spec/volumes/-
        value:
          name: callback-database
          projected:
            defaultMode: 0440
            sources:
              - secret: {name: leasehold-callback-database}
              - configMap: {name: leasehold-database-ca, optional: true}
      - op: add
        path: /spec/template/spec/containers/0/volumeMounts/-
        value:
          name: callback-database
          mountPath: /run/secrets/leasehold/callback-database
          readOnly: true
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value:
          name: LEASEHOLD_RECONCILER_CALLBACKS_LISTEN
          value: ":9104"
      - op: add
        path: /spec/template/spec/containers/0/env/-
        value:
          name: LEASEHOLD_DATABASE_ROLES_CALLBACK_DSN_FILE
          value: /run/secrets/leasehold/callback-database/dsn
      - op: add
        path: /spec/template/spec/containers/0/ports/-
        value:
          name: callbacks
          containerPort: 9104
      # Messages go on coming for a moment after it has been told to stop.
      - op: add
        path: /spec/template/spec/containers/0/lifecycle
        value:
          preStop:
            sleep:
              seconds: 5
