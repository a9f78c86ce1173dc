{{/*
The parts that all pods share. leasehold.pod and leasehold.container take a dict:
  Values  the chart's values
  role    whose service account, files and resources the pod has: worker, dispatcher, reconciler, console or migrate
  login   its database login: worker, dispatcher, reconciler, operator or migrator
  args    the command, only for a Job
  image   the image, unless it is the value image
  name    NAME in leasehold-NAME
  field   the place of a Deployment's values, for errors
*/}}

{{- define "leasehold.labels" -}}
{app.kubernetes.io/name: leasehold-{{ . }}, app.kubernetes.io/part-of: leasehold}
{{- end }}

{{/* The text of the configuration. A file passes unchanged, because Helm would round its long numbers. */}}
{{- define "leasehold.config" -}}
{{ kindIs "string" .Values.config | ternary .Values.config (.Values.config | default dict | toYaml) }}
{{- end }}

{{- define "leasehold.configName" -}}
leasehold-config-{{ include "leasehold.config" . | sha256sum | trunc 10 }}
{{- end }}

{{/* The value of .key, such as "database.max_conns", in the variables of .role or the configuration. It is empty if the user has not set it. */}}
{{- define "leasehold.setting" -}}
{{- $value := include "leasehold.config" . | fromYaml }}
{{- with $value.Error }}{{ fail (print "config must be YAML, and a file needs --set-file: " .) }}{{ end }}
{{- range splitList "." .key }}{{ $value = get (kindIs "map" $value | ternary $value dict) . }}{{ end }}
{{- get (include "leasehold.env" . | fromJson) (include "leasehold.variable" .key) | default $value | default "" }}
{{- end }}

{{- define "leasehold.variable" -}}
LEASEHOLD_{{ replace "." "_" . | upper }}
{{- end }}

{{/* The port on which reconcilers receive callbacks, if they do. */}}
{{- define "leasehold.callbackPort" -}}
{{ include "leasehold.setting" (dict "Values" .Values "role" "reconciler" "key" "reconciler.callbacks.listen") | splitList ":" | last }}
{{- end }}

{{/* The user's own login for a role's Deployment, if there is one. Jobs keep the logins of `serve secrets`. */}}
{{- define "leasehold.dsn" -}}
{{- $dsn := dig .role "dsn" "" .Values.AsMap }}
{{- if regexMatch `password\s*=|://[^/@]*:[^/@]*@` $dsn }}{{ fail (print (.field | default .role) ".dsn has a password, which everyone who may list pods could read: use a passfile") }}{{ end }}
{{- if not .args }}{{ $dsn }}{{ end }}
{{- end }}

{{/* The folders in /run/secrets/leasehold, each with its sources. A later source overrides the files of an earlier one. */}}
{{- define "leasehold.secrets" -}}
{{- $fingerprint := required "set fingerprint to the one that `leasehold serve secrets` prints" .Values.fingerprint }}
{{- $own := .Values.secrets }}
{{- $callsTools := has .role (list "dispatcher" "reconciler") }}
database:
  - secret:
      name: leasehold-{{ .login }}-database-{{ $fingerprint }}
      {{- if include "leasehold.dsn" . }}
      optional: true # the Secret may have no CA
      items: [{key: ca.crt, path: ca.crt}]
      {{- end }}
  - configMap: {name: leasehold-database-ca, optional: true}
{{- if and (eq .role "reconciler") (include "leasehold.callbackPort" .) }}
callback-database:
  - secret: {name: leasehold-callback-database-{{ $fingerprint }}}
{{- end }}
{{- if eq .role "console" }}
console:
  - secret: {name: leasehold-console-{{ $fingerprint }}}
  {{- with $own.console }}
  - secret: {name: {{ quote . }}}
  {{- end }}
{{- end }}
{{- if and $own.tools $callsTools }}
tools:
  - secret: {name: {{ quote $own.tools }}}
{{- end }}
{{- if and $own.models (eq .role "worker") }}
models:
  - secret: {name: {{ quote $own.models }}}
{{- end }}
{{- if and $own.keys (ne .role "migrate") }}
keys:
  - secret:
      name: {{ quote $own.keys }}
      items:
        - {key: seal_keyset, path: seal_keyset}
        - {key: digest_keyset, path: digest_keyset}
        {{- if $callsTools }}
        - {key: open_keyset, path: open_keyset}
        {{- end }}
{{- end }}
{{- end }}

{{/* The settings that the chart needs. They override the user's. */}}
{{- define "leasehold.fixed" -}}
{{- $secrets := include "leasehold.secrets" . | fromYaml }}
config: /etc/leasehold/config.yaml
{{- if not .args }}
http.listen: ":9100"
{{- end }}
{{- if eq .role "console" }}
console.listen: ":8080"
{{- end }}
{{- with include "leasehold.dsn" . }}
database.dsn: {{ quote . }}
{{- else }}
database.dsn_file: /run/secrets/leasehold/database/dsn
{{- end }}
{{- if eq .role "migrate" }}
secret_file: /run/secrets/leasehold/database/secret
{{- end }}
contract.witness_configmap: leasehold-witness # the migrator does not read it, but validates settings that need one
{{- if hasKey $secrets "callback-database" }}
database.roles.callback.dsn_file: /run/secrets/leasehold/callback-database/dsn
{{- end }}
{{- range $secrets.keys }}
{{- range .secret.items }}
data.{{ .key }}_file: /run/secrets/leasehold/keys/{{ .key }}
{{- end }}
{{- end }}
{{- end }}

{{/* The settings that the user may override. */}}
{{- define "leasehold.defaults" -}}
database.max_conns: "4" # twice the default replicas, as in a rollout, then fit 100 connections
{{- if .Values.ingress.enabled }}
console.public_url: https://{{ required "set ingress.host" .Values.ingress.host }}
{{- end }}
{{- if eq .role "console" }}
console.tokens_file: /run/secrets/leasehold/console/tokens
console.cookie_keys_file: /run/secrets/leasehold/console/cookie-keys
{{- if not (include "leasehold.setting" (dict "Values" .Values "role" .role "key" "console.oidc.issuer")) }}
console.users_file: /run/secrets/leasehold/console/users
{{- end }}
{{- end }}
{{- end }}

{{- define "leasehold.pod" -}}
serviceAccountName: {{ include "leasehold.accountName" . }}
automountServiceAccountToken: {{ ne .role "migrate" }} # for the witness
enableServiceLinks: false
securityContext: {runAsNonRoot: true, runAsUser: 65532, runAsGroup: 65532, fsGroup: 65532, seccompProfile: {type: RuntimeDefault}}
imagePullSecrets: {{ toJson .Values.imagePullSecrets }}
{{- with .Values.scheduling }}
{{ toYaml . }}
{{- end }}
volumes:
  - {name: config, configMap: {name: {{ include "leasehold.configName" . }}}}
  - {name: tmp, emptyDir: {}}
  {{- range $name, $sources := include "leasehold.secrets" . | fromYaml }}
  - {name: {{ $name }}, projected: {defaultMode: 0440, sources: {{ toJson $sources }}}}
  {{- end }}
{{- end }}

{{/*
Prints the variable .name as an item of env, if it is still in the map .pending, and removes it there.
Kubernetes expands $(NAME) only if NAME comes earlier, so the variables that the value names are printed first.
*/}}
{{- define "leasehold.envItem" -}}
{{- if hasKey .pending .name }}
  {{- $value := get .pending .name }}
  {{- $_ := unset .pending .name }}
  {{- if kindIs "map" $value }}
  - {name: {{ quote .name }}, valueFrom: {{ toJson $value.valueFrom }}}
  {{- else }}
    {{- /* $$ is an escaped dollar sign. */}}
    {{- range regexFindAll `\$\$|\$\([^)]*\)` $value -1 }}
      {{- include "leasehold.envItem" (dict "name" (trimPrefix "$(" . | trimSuffix ")") "pending" $.pending) }}
    {{- end }}
  - {name: {{ quote .name }}, value: {{ quote $value }}}
  {{- end }}
{{- end }}
{{- end }}

{{/* Every container gets the user's variables, because each runs the user's main function. */}}
{{- define "leasehold.container" -}}
{{- $env := include "leasehold.env" . | fromJson }}
{{- range $key, $value := include "leasehold.defaults" . | fromYaml }}
  {{- $inline := include "leasehold.setting" (dict "Values" $.Values "role" $.role "key" (trimSuffix "_file" $key)) }}
  {{- if not (or $inline (include "leasehold.setting" (dict "Values" $.Values "role" $.role "key" $key))) }}
    {{- $_ := set $env (include "leasehold.variable" $key) $value }}
  {{- end }}
{{- end }}
{{- range $key, $value := include "leasehold.fixed" . | fromYaml }}
  {{- $_ := set $env (include "leasehold.variable" $key) $value }}
{{- end -}}
image: {{ .image | default (required "set image to that of your program" .Values.image) | quote }}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
resources: {{ toJson (get .Values (eq .role "migrate" | ternary "console" .role)).resources }}
env:
  {{- $names := keys $env | sortAlpha }}
  {{- if eq .role "console" }}
    {{- $names = append $names "_LEASEHOLD_AUDIT_IN_JOB" }}
    {{- $_ := set $env "_LEASEHOLD_AUDIT_IN_JOB" "true" }}
  {{- end }}
  {{- if not $env.GOMEMLIMIT }}
    {{- $names = append (without $names "GOMEMLIMIT") "GOMEMLIMIT" }}
    {{- $_ := set $env "GOMEMLIMIT" (fromYaml "valueFrom: {resourceFieldRef: {resource: limits.memory}}") }}
  {{- end }}
  {{- range $names }}{{ include "leasehold.envItem" (dict "name" . "pending" $env) }}{{ end }}
{{- with compact (list .Values.secrets.env (and (has .role (list "dispatcher" "reconciler")) .Values.secrets.toolsEnv)) }}
envFrom:
  {{- range . }}
  - secretRef: {name: {{ quote . }}}
  {{- end }}
{{- end }}
volumeMounts:
  - {name: config, mountPath: /etc/leasehold, readOnly: true}
  - {name: tmp, mountPath: /tmp}
  {{- range $name, $_ := include "leasehold.secrets" . | fromYaml }}
  - {name: {{ $name }}, mountPath: /run/secrets/leasehold/{{ $name }}, readOnly: true}
  {{- end }}
{{- end }}
