{{/*
A Deployment's queued and active work, for KEDA. It takes the dict of leasehold.resolve, with .namespace.
The queries are those of deploy/prometheus/adapter.yaml, for this Deployment's workers or tools.
*/}}
{{- define "leasehold.demand" -}}
{{- $all := printf "namespace=%q" .namespace }}
{{- if eq .role "worker" }}
  {{- $own := printf `%s,job="leasehold-%s"` $all .name -}}
(sum(max by (workflow, queue) (leasehold_runs_ready{ {{- $all -}} })
and on (workflow, queue) leasehold_worker_serves{ {{- $own -}} }) or vector(0))
+ (sum(leasehold_worker_slots_in_use{ {{- $own -}} }) or vector(0))
{{- else }}
  {{- $own := $all }}
  {{- range $key, $operator := dict "senders.only_tools" "=~" "senders.except_tools" "!~" }}
    {{- /* The setting is a printed list, or a variable with commas. */}}
    {{- with regexFindAll `[^\s,\[\]]+` (include "leasehold.setting" (dict "Values" $.Values "role" $.role "key" $key)) -1 }}
      {{- $own = printf "%s,tool%s%q" $own $operator (join "|" . | replace "." "[.]" | replace "*" ".*") }}
    {{- end }}
  {{- end -}}
sum(max by (tool) (leasehold_operations_prepared{ {{- $own -}} ,tool!="other"}))
+ (sum(leasehold_dispatch_calls_in_flight{ {{- $own -}} }) or vector(0))
{{- end }}
{{- end }}

{{- $keda := .Values.autoscaling.keda | default dict }}
{{- range $name, $max := .Values.autoscaling.maxReplicas }}
{{- $entry := get ($.Values.extraDeployments | default dict) $name | default dict }}
{{- if not (has ($entry.role | default $name) (list "worker" "dispatcher")) }}
  {{- fail (printf "autoscaling.maxReplicas.%s: name worker, dispatcher, or an entry of extraDeployments with one of those roles" $name) }}
{{- end }}
{{- if $.Values.autoscaling.enabled }}
{{- $pod := dict "Values" $.Values "name" $name "namespace" $.Release.Namespace }}
{{- include "leasehold.resolve" $pod }}
{{- $role := $pod.role }}
{{- $worker := eq $role "worker" }}
{{- $min := (get $pod.Values $role).replicas }}
{{- $slots := include "leasehold.setting" (dict "Values" $pod.Values "role" $role "key" (print $role ".slots")) | default (ternary 100 20 $worker) }}
{{- /* The metric counts queued and active work. A fifth of each pod's slots stays free, in case another pod is lost. */}}
{{- /* Without dispatcher.slots, a dispatcher counts as having the default slots of one tool. */}}
{{- $target := div (mul $slots 4) 5 | max 1 | toString }}
{{- $behavior := printf `{scaleUp: {policies: [{type: Pods, value: %d, periodSeconds: 60}]},
  scaleDown: {stabilizationWindowSeconds: 600, policies: [{type: Pods, value: 1, periodSeconds: 60}]}}` (ternary 4 2 $worker) | fromYaml }}
---
{{- if $keda.enabled }}
{{- /* Only a running worker reports which queues it serves, so nothing would start the first one. */}}
{{- if or (lt (int $min) 1) (gt (int $min) (int $max)) }}
  {{- fail (printf "%s.replicas must be from 1 to autoscaling.maxReplicas.%s" $pod.field $name) }}
{{- end }}
{{- $server := $keda.serverAddress | default (printf "http://prometheus-operated.%s.svc:9090" $.Values.monitoring.namespace) }}
apiVersion: keda.sh/v1alpha1
kind: ScaledObject
metadata: {name: leasehold-{{ $name }}, namespace: {{ quote $.Release.Namespace }}}
spec:
  scaleTargetRef: {name: leasehold-{{ $name }}}
  minReplicaCount: {{ $min }}
  maxReplicaCount: {{ $max }}
  # If Prometheus is unreachable, keep the current pods.
  fallback: {failureThreshold: 4, replicas: {{ $min }}, behavior: currentReplicasIfHigher}
  advanced:
    horizontalPodAutoscalerConfig:
      name: leasehold-{{ $name }}-keda # KEDA's own prefix could exceed 63 characters
      behavior: {{ toJson $behavior }}
  triggers:
    - type: prometheus
      metricType: AverageValue
      metadata: {{ merge (dict "serverAddress" $server "threshold" $target "query" (include "leasehold.demand" $pod)) ($keda.metadata | default dict) | toJson }}
      {{- with $keda.authenticationRef }}
      authenticationRef: {{ toJson . }}
      {{- end }}
{{- else }}
{{- if $entry }}{{ fail (printf "autoscaling.maxReplicas.%s needs autoscaling.keda.enabled" $name) }}{{ end }}
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata: {name: leasehold-{{ $name }}, namespace: {{ quote $.Release.Namespace }}}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: leasehold-{{ $name }}}
  minReplicas: {{ $min }}
  maxReplicas: {{ $max }}
  metrics:
    - type: External
      external:
        metric: {name: leasehold_{{ $role }}_demand}
        target: {type: AverageValue, averageValue: {{ quote $target }}}
  behavior: {{ toJson $behavior }}
{{- end }}
{{- end }}
{{- end }}
