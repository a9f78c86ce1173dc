{{- define "leasehold.jobPod" -}}
{{ include "leasehold.pod" . }}
restartPolicy: Never # with OnFailure, Kubernetes would delete a failed pod and its log
containers:
  - name: {{ .name }}
    args: {{ toJson .args }}
    {{- include "leasehold.container" . | nindent 4 }}
{{- end }}

{{- $owner := dict "Values" .Values "role" "migrate" "login" "migrator" -}}
apiVersion: v1
kind: ServiceAccount
metadata: {name: leasehold-migrate, namespace: {{ quote .Release.Namespace }}}
automountServiceAccountToken: false
---
# This is no hook: pods wait for it, and `helm --wait` would wait for them before it ran a post-install hook.
# A Job cannot change, so each revision has its own. The hash is for tools that always render revision 1.
{{- $setup := include "leasehold.jobPod" (merge (dict "name" "migrate" "args" (list "serve" "setup")) $owner) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: leasehold-migrate-{{ .Release.Revision }}-{{ sha256sum $setup | trunc 8 }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "leasehold.labels" "migrate" }}
spec:
  backoffLimit: 6
  activeDeadlineSeconds: 900
  template:
    metadata: {labels: {{ include "leasehold.labels" "migrate" }}}
    spec:
      {{- $setup | nindent 6 }}

{{- $dropLogins := merge (dict "name" "drop-logins" "args" (list "serve" "drop-logins")) $owner }}
{{- $audit := dict "Values" .Values "role" "dispatcher" "login" "operator" "name" "audit" "args" (list "failover" "audit") }}
{{- range list $dropLogins $audit }}
---
# This never runs by itself. It is a template for `kubectl create job --from`.
apiVersion: batch/v1
kind: CronJob
metadata:
  name: leasehold-{{ .name }}
  namespace: {{ quote $.Release.Namespace }}
  annotations: {argocd.argoproj.io/ignore-healthcheck: "true"}
spec:
  suspend: true
  schedule: "0 0 1 1 *"
  successfulJobsHistoryLimit: 20
  failedJobsHistoryLimit: 20
  jobTemplate:
    metadata: {labels: {{ include "leasehold.labels" .name }}}
    spec:
      # drop-logins fails while an old pod drains, so it is repeated. An operator reads a failed audit first.
      backoffLimit: {{ eq .name "audit" | ternary 0 15 }}
      activeDeadlineSeconds: 3600
      template:
        metadata:
          labels: # the role's network policies apply
            app.kubernetes.io/name: leasehold-{{ .role }}
            app.kubernetes.io/component: {{ .name }}
            app.kubernetes.io/part-of: leasehold
        spec:
          {{- include "leasehold.jobPod" . | nindent 10 }}
{{- end }}
