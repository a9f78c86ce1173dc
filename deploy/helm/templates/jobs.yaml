{{/*
Adds an init container to the pod .spec for each Deployment that has settings of its own. The container validates them, so
that the Job does not migrate for pods that cannot start. It gets only the literal LEASEHOLD_ variables of the Deployment.
*/}}
{{- define "leasehold.addChecks" -}}
{{- range $name := concat (list "console" "dispatcher" "reconciler" "worker") (include "leasehold.extraNames" . | fromJsonArray) }}
  {{- $pod := dict "Values" $.Values "name" $name }}
  {{- include "leasehold.resolve" $pod }}
  {{- $env := dict }}
  {{- range $variable, $value := dig $pod.role "pod" "env" dict $pod.Values.AsMap }}
    {{- if and (hasPrefix "LEASEHOLD_" $variable) (not (kindIs "map" $value)) (not (contains "$(" (toString $value))) }}
      {{- $_ := set $env $variable $value }}
    {{- end }}
  {{- end }}
  {{- $config := include "leasehold.configName" $pod }}
  {{- if or $env (ne $config (include "leasehold.configName" $)) }}
    {{- $_ := set $pod.Values "migrate" (dict "pod" (dict "env" $env)) }}
    {{- $args := list "config" "validate" "--offline" }}
    {{- $check := include "leasehold.container" (dict "Values" $pod.Values "role" "migrate" "login" "migrator" "args" $args) | fromYaml }}
    {{- $own := print "check-" $name }}
    {{- $_ := set (set $check "name" $own) "args" $args }}
    {{- $_ := set $check "volumeMounts" (list (dict "name" $own "mountPath" "/etc/leasehold" "readOnly" true) (dict "name" "tmp" "mountPath" "/tmp")) }}
    {{- $_ := set $.spec "initContainers" (append ($.spec.initContainers | default list) $check) }}
    {{- $_ := set $.spec "volumes" (append $.spec.volumes (dict "name" $own "configMap" (dict "name" $config))) }}
  {{- end }}
{{- end }}
{{- end }}

{{- define "leasehold.jobSpec" -}}
{{ include "leasehold.pod" . }}
restartPolicy: Never # with OnFailure, Kubernetes would delete a failed pod and its log
containers:
  - name: {{ .name }}
    args: {{ toJson .args }}
    {{- include "leasehold.container" . | nindent 4 }}
{{- end }}

{{- define "leasehold.jobPod" -}}
{{- $spec := include "leasehold.jobSpec" . | fromYaml }}
{{- if eq .name "migrate" }}{{ include "leasehold.addChecks" (dict "Values" .Values "spec" $spec) }}{{ end }}
{{- toYaml $spec }}
{{- end }}

{{- define "leasehold.jobTemplate" -}}
{{- $template := dict "metadata" (dict "labels" .labels) "spec" (include "leasehold.jobPod" . | fromYaml) }}
{{- include "leasehold.extend" (merge (dict "template" (toYaml $template)) .) }}
{{- end }}

{{- $checksums := include "leasehold.accountChecksums" . | fromJson }}
{{- $owner := dict "Values" .Values "checksums" $checksums "role" "migrate" "login" "migrator" }}
{{- $setup := merge (dict "name" "migrate" "args" (list "serve" "setup") "labels" (include "leasehold.labels" "migrate" | fromYaml)) $owner }}
{{- $content := print (include "leasehold.jobPod" $setup) (get $checksums (include "leasehold.accountName" $setup)) }}
{{- range compact (list .Values.pod (dig "migrate" "pod" dict .Values.AsMap)) }}{{ $content = print $content (toJson .) }}{{ end }}
# This is no Helm hook: pods wait for it, and `helm --wait` would wait for them before it ran a post-install hook.
# A Job cannot change, so each revision has its own. The hash is for tools that always render revision 1.
apiVersion: batch/v1
kind: Job
metadata:
  name: leasehold-migrate-{{ .Release.Revision }}-{{ sha256sum $content | trunc 8 }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ include "leasehold.labels" "migrate" }}
  # Argo CD runs it again at each sync, beside the Deployments. It would otherwise keep a Job that has failed.
  annotations: {argocd.argoproj.io/hook: Sync, argocd.argoproj.io/hook-delete-policy: "BeforeHookCreation,HookSucceeded"}
spec:
  backoffLimit: 6
  activeDeadlineSeconds: 900
  template:
    {{- include "leasehold.jobTemplate" $setup | nindent 4 }}

{{- $dropLogins := merge (dict "name" "drop-logins" "args" (list "serve" "drop-logins")) $owner }}
{{- $audit := dict "Values" .Values "checksums" $checksums "role" "dispatcher" "login" "operator" "name" "audit" "args" (list "failover" "audit") }}
{{- $down := merge (dict "name" "migrate-down" "args" (list "migrate" "down")) $owner }}
{{- range list $dropLogins $down $audit }}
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
      # drop-logins fails while an old pod drains, so it is repeated. An operator reads the other Jobs' failures first.
      backoffLimit: {{ eq .name "drop-logins" | ternary 15 0 }}
      activeDeadlineSeconds: 3600
      template:
        {{- /* With the role's name, its network policies apply. */}}
        {{- $labels := set (include "leasehold.labels" .role | fromYaml) "app.kubernetes.io/component" .name }}
        {{- include "leasehold.jobTemplate" (set . "labels" $labels) | nindent 8 }}
{{- end }}
