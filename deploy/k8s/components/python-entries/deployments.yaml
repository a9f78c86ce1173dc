# The replacements in kustomization.yaml select this label.
- op: add
  path: /metadata/labels/leasehold-entries
  value: derived
# This container runs the app's code, so it gets no Secret and cannot write the configuration.
- op: add
  path: /spec/template/spec/initContainers/-
  value:
    name: describe
    image: leasehold-app-workflows
    command: [sh, -c, 'exec python3 -m leasehold describe "$APP_MODULE" >/run/leasehold/description/app.json']
    env:
      - name: APP_MODULE
        valueFrom:
          configMapKeyRef: {name: leasehold-app, key: module}
    terminationMessagePolicy: FallbackToLogsOnError
    resources:
      requests:
        cpu: 100m
        memory: 128Mi
      limits:
        memory: 512Mi
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities:
        drop: [ALL]
    volumeMounts:
      - {name: description, mountPath: /run/leasehold/description}
      - {name: describe-tmp, mountPath: /tmp}
      # Kubernetes would otherwise mount the pod's API token here, with components/witness-configmap.
      - {name: describe-no-token, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true}
- op: add
  path: /spec/template/spec/initContainers/-
  value:
    name: complete
    image: leasehold
    args: [config, complete, --description=/run/leasehold/description/app.json, --to=$(COMPLETED)]
    env:
      - {name: LEASEHOLD_CONFIG, value: /etc/leasehold/config.yaml}
      - {name: COMPLETED, value: /run/leasehold/completed/config.yaml}
    terminationMessagePolicy: FallbackToLogsOnError
    resources:
      requests:
        cpu: 10m
        memory: 32Mi
      limits:
        memory: 256Mi
    securityContext:
      allowPrivilegeEscalation: false
      readOnlyRootFilesystem: true
      capabilities:
        drop: [ALL]
    volumeMounts:
      - {name: config, mountPath: /etc/leasehold, readOnly: true}
      - {name: description, mountPath: /run/leasehold/description, readOnly: true}
      - {name: completed, mountPath: /run/leasehold/completed}
- op: add
  path: /spec/template/spec/containers/0/volumeMounts/-
  value: {name: completed, mountPath: /run/leasehold/completed, readOnly: true}
- op: add
  path: /spec/template/spec/volumes/-
  value: {name: description, emptyDir: {medium: Memory}}
- op: add
  path: /spec/template/spec/volumes/-
  value: {name: describe-tmp, emptyDir: {medium: Memory}}
- op: add
  path: /spec/template/spec/volumes/-
  value: {name: describe-no-token, emptyDir: {medium: Memory}}
- op: add
  path: /spec/template/spec/volumes/-
  value: {name: completed, emptyDir: {medium: Memory}}
