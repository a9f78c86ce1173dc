# Gives each configuration its own migration Job. List this component in every overlay that sets config.yaml.
#
# The Job mounts the ConfigMap, whose name changes with its content. Kustomize hashes the Job before it updates that
# reference, so the Job would keep its name, and the API server would refuse the change to its immutable template.
apiVersion: kustomize.config.k8s.io/v1alpha1
kind: Component

replacements:
  - source: {kind: ConfigMap, name: leasehold-config, fieldPath: "data.[config.yaml]"}
    targets:
      - select: {kind: Job, name: leasehold-migrate}
        # Kustomize ignores this annotation on a Job, and removes it after hashing. Another one would hold a copy of the file.
        fieldPaths: ["metadata.annotations.[internal.config.kubernetes.io/generatorBehavior]"]
        options: {create: true}
