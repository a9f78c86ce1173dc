apiVersion: batch/v1
kind: CronJob
metadata:
  name: leasehold-audit
spec:
  jobTemplate:
    spec:
      template:
        spec:
          # The replacements in kustomization.yaml fill these in.
          initContainers:
            - name: describe
            - name: complete
          containers:
            - name: audit
              volumeMounts:
                - {name: completed, mountPath: /run/leasehold/completed, readOnly: true}
          volumes:
            - {name: description, emptyDir: {medium: Memory}}
            - {name: describe-tmp, emptyDir: {medium: Memory}}
            - {name: describe-no-token, emptyDir: {medium: Memory}}
            - {name: completed, emptyDir: {medium: Memory}}
