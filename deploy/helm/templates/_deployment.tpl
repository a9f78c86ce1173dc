{{/*
A Deployment is that of a role or an entry of extraDeployments. Each has its own label app.kubernetes.io/name. The roles'
selectors have only that label and cannot change, so they would also select an entry's pods if those had the role's name.
*/}}

{{/* The names in extraDeployments, as JSON. Null removes an entry of an earlier values file or revision. */}}
{{- define "leasehold.extraNames" -}}
{{- $names := list }}
{{- range $name, $entry := .Values.extraDeployments }}
  {{- if has $name (list "worker" "dispatcher" "reconciler" "console" "migrate" "migrate-down" "audit" "drop-logins" "config") }}
    {{- fail (printf "extraDeployments.%s: the chart already uses the name leasehold-%s" $name $name) }}
  {{- end }}
  {{- /* The longest name is that of the Service leasehold-NAME-metrics, which may have 63 characters. */}}
  {{- if not (regexMatch `^[a-z0-9]([a-z0-9-]{0,43}[a-z0-9])?$` $name) }}
    {{- fail (printf "extraDeployments.%s: a name has at most 45 lower-case letters, digits and inner hyphens" $name) }}
  {{- end }}
  {{- if $entry }}{{ $names = append $names $name }}{{ end }}
{{- end }}
{{- toJson $names }}
{{- end }}

{{/*
Completes a dict of Values and name, which is a role or an entry of extraDeployments, to the dict of _pod.tpl. It prints nothing.
Values becomes a copy in which config and the role's block are this Deployment's, so the other templates treat it as the role.
*/}}
{{- define "leasehold.resolve" -}}
{{- $values := deepCopy .Values }}
{{- $role := .name }}
{{- $field := .name }}
{{- with get ($values.extraDeployments | default dict) .name }}
  {{- $role = .role }}
  {{- $field = print "extraDeployments." $.name }}
  {{- $own := omit (get $values $role) "config" "unsetConfig" }}
  {{- /* A cloud trusts an account by its name. So an entry shares the role's account, or inherits nothing of it. */}}
  {{- $account := dict "name" (include "leasehold.accountName" (dict "Values" $values "role" $role)) "create" false }}
  {{- if hasKey . "serviceAccount" }}
    {{- $account = set .serviceAccount "name" (.serviceAccount.name | default (print "leasehold-" $.name)) }}
  {{- end }}
  {{- /* No callbacks reach an entry, so it needs neither the listener nor its login. */}}
  {{- if and (eq $role "reconciler") (include "leasehold.callbackPort" $) }}
    {{- $_ := set $own "config" (fromYaml "reconciler: {callbacks: {listen: ''}}") }}
    {{- include "leasehold.merge" (dict "into" $own "from" (fromYaml "pod: {env: {LEASEHOLD_RECONCILER_CALLBACKS_LISTEN: ''}}") "depth" 3) }}
  {{- end }}
  {{- include "leasehold.merge" (dict "into" $own "from" (pick . "config") "depth" 0) }}
  {{- /* The third level has variables and fields of the pod's spec, each of which is replaced as a whole. */}}
  {{- include "leasehold.merge" (dict "into" $own "from" (omit . "role" "config" "serviceAccount") "depth" 3) }}
  {{- $_ := set $values $role (set $own "serviceAccount" $account) }}
{{- end }}
{{- $_ := set . "Values" $values }}
{{- $_ := set . "role" $role }}
{{- $_ := set . "field" $field }}
{{- $_ := set . "login" (get (dict "console" "operator" "migrate" "migrator") $role | default $role) }}
{{- with get $values $role }}
  {{- if or .config .unsetConfig }}{{ include "leasehold.overlay" $ }}{{ end }}
{{- end }}
{{- if and (eq $role "reconciler") (ne .name $role) (include "leasehold.callbackPort" .) }}
  {{- fail (print $field " sets reconciler.callbacks.listen, but only leasehold-reconciler receives callbacks") }}
{{- end }}
{{- end }}
