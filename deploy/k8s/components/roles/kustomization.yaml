# The migration Job creates the processes' logins before it migrates, with passwords from the Secret
# leasehold-passwords. Omit this component if a database administrator creates the logins.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

patches:
  - target:
      kind: Job
      name: leasehold-migrate.*
    patch: |
      - op: add
        path: /spec/template/spec/volumes/-
        value:
          name: passwords
          secret:
            secretName: leasehold-passwords
            defaultMode: 0440
      - op: add
        path: /spec/template/spec/initContainers
        value:
          - name: roles
            image: leasehold
            args:
              - migrate
              - roles
              - --apply
              - --login=worker=worker
              - --password-file=worker=/run/secrets/leasehold/passwords/worker
              - --login=dispatcher=dispatcher
              - --password-file=dispatcher=/run/secrets/leasehold/passwords/dispatcher
              - --login=reconciler=reconciler
              - --password-file=reconciler=/run/secrets/leasehold/passwords/reconciler
              - --login=operator=operator
              - --password-file=operator=/run/secrets/leasehold/passwords/operator
            env:
              - name: LEASEHOLD_DATABASE_DSN_FILE
                value: /run/secrets/leasehold/database/dsn
            resources:
              requests:
                cpu: 50m
                memory: 64Mi
              limits:
                memory: 128Mi
            securityContext:
              allowPrivilegeEscalation: false
              readOnlyRootFilesystem: true
              capabilities:
                drop: [ALL]
            volumeMounts:
              - name: database
                mountPath: /run/secrets/leasehold/database
                readOnly: true
              - name: passwords
                mountPath: /run/secrets/leasehold/passwords
                readOnly: true
