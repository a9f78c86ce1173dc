# Each pod adds the tool entries and workflow names of a Python app to config.yaml when it starts
# (docs/operations/python-app.md). List this component after python-app.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

patches:
  - target:
      kind: Deployment
      name: leasehold-(worker|dispatcher|reconciler|console)
    path: deployments.yaml
  - target:
      kind: CronJob
      name: leasehold-audit
    path: audit.yaml
  # This variable would override the derived names.
  - target:
      kind: Deployment
      name: leasehold-worker
    patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: leasehold-worker}
      spec:
        template:
          spec:
            containers:
              - name: worker
                env: [{name: LEASEHOLD_WORKER_APP_WORKFLOWS, $patch: delete}]

replacements:
  # An earlier component or overlay may have set the images already, so copy them from existing containers.
  - source: {kind: Deployment, name: leasehold-worker, fieldPath: "spec.template.spec.initContainers.[name=workflows].image"}
    targets:
      - select: {kind: Deployment, labelSelector: leasehold-entries=derived}
        fieldPaths: ["spec.template.spec.initContainers.[name=describe].image"]
  - source: {kind: Deployment, name: leasehold-worker, fieldPath: "spec.template.spec.initContainers.[name=schema].image"}
    targets:
      - select: {kind: Deployment, labelSelector: leasehold-entries=derived}
        fieldPaths: ["spec.template.spec.initContainers.[name=complete].image"]
  # Each process reads the file that the container `complete` writes.
  - source: {kind: Deployment, name: leasehold-worker, fieldPath: "spec.template.spec.initContainers.[name=complete].env.[name=COMPLETED].value"}
    targets:
      - select: {kind: Deployment, labelSelector: leasehold-entries=derived}
        fieldPaths: ["spec.template.spec.containers.0.env.[name=LEASEHOLD_CONFIG].value"]
      - select: {kind: CronJob, name: leasehold-audit}
        fieldPaths: ["spec.jobTemplate.spec.template.spec.containers.0.env.[name=LEASEHOLD_CONFIG].value"]
  # The audit gets copies of the dispatcher's two containers.
  - source: {kind: Deployment, name: leasehold-dispatcher, fieldPath: "spec.template.spec.initContainers.[name=describe]"}
    targets:
      - select: {kind: CronJob, name: leasehold-audit}
        fieldPaths: ["spec.jobTemplate.spec.template.spec.initContainers.[name=describe]"]
  - source: {kind: Deployment, name: leasehold-dispatcher, fieldPath: "spec.template.spec.initContainers.[name=complete]"}
    targets:
      - select: {kind: CronJob, name: leasehold-audit}
        fieldPaths: ["spec.jobTemplate.spec.template.spec.initContainers.[name=complete]"]
