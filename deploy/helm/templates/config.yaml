# Old pods must keep their own configuration, also when they restart during an upgrade that fails. So the name has
# a hash of the content, and this is a hook, which Helm does not delete at the next upgrade.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "leasehold.configName" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "leasehold.labels" "config" }}
  annotations: {helm.sh/hook: "pre-install,pre-upgrade,pre-rollback"}
data:
  config.yaml: {{ include "leasehold.config" . | toJson }}
