{{/* The name of the StatefulSet, and the prefix of all other names. A CronJob's name may have 52 characters. */}}
{{- define "belvedere.name" -}}
{{- $name := ternary .Release.Name (printf "%s-belvedere" .Release.Name) (contains "belvedere" .Release.Name) -}}
{{- if gt (len $name) 44 }}{{ fail (printf "%s exceeds 44 characters: choose a shorter release name" $name) }}{{ end -}}
{{- $name -}}
{{- end }}

{{/* The name of objects that belong to no namespace. */}}
{{- define "belvedere.globalName" -}}
{{ include "belvedere.name" . }}.{{ .Release.Namespace }}
{{- end }}

{{/* The DNS domain of the pods. */}}
{{- define "belvedere.domain" -}}
{{ include "belvedere.name" . }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/*
The number of nodes. Unless it is given, a cluster keeps its size. The record of the members tells that size even while
the StatefulSet is deleted or scaled to 0.
*/}}
{{- define "belvedere.replicas" -}}
{{- $count := int .Values.replicas -}}
{{- if not $count -}}
  {{- $name := include "belvedere.name" . -}}
  {{- $count = lookup "apps/v1" "StatefulSet" .Release.Namespace $name | dig "spec" "replicas" 0 | int -}}
  {{- range $pod, $_ := (lookup "v1" "ConfigMap" .Release.Namespace (printf "%s-members" $name)).data -}}
    {{- $count = splitList "-" $pod | last | atoi | add1 | max $count -}}
  {{- end -}}
{{- end -}}
{{- $count | default 3 -}}
{{- end }}

{{- define "belvedere.secret" -}}
{{ .Values.auth.existingSecret | default (include "belvedere.name" .) }}
{{- end }}

{{/* Empty if the console is off. An upgrade with --reuse-values may lack the whole section. */}}
{{- define "belvedere.consoleOrigin" -}}
{{- $origin := (.Values.console).origin | default "" -}}
{{- if and $origin (not .Values.auth.enabled) }}{{ fail "console.origin requires auth.enabled" }}{{ end -}}
{{- $origin -}}
{{- end }}

{{- define "belvedere.labels" -}}
app.kubernetes.io/name: belvedere
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* Selects the nodes, but not the pods of jobs. */}}
{{- define "belvedere.selector" -}}
{{ include "belvedere.labels" . }}
app.kubernetes.io/component: node
{{- end }}

{{/* The fields that all pods share. */}}
{{- define "belvedere.pod" -}}
serviceAccountName: {{ include "belvedere.name" . }}
enableServiceLinks: false
securityContext: {{ toJson .Values.podSecurityContext }}
imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
nodeSelector: {{ toJson .Values.nodeSelector }}
tolerations: {{ toJson .Values.tolerations }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end }}

{{/* The fields that all containers share. */}}
{{- define "belvedere.container" -}}
image: {{ printf "%s:%s" .Values.image.repository (.Values.image.tag | default .Chart.AppVersion) | quote }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: { drop: [ALL] }
{{- end }}

{{/* The variables of the programs in node/kubernetes/. */}}
{{- define "belvedere.env" -}}
- { name: BELVEDERE_STATEFUL_SET, value: {{ include "belvedere.name" . | quote }} }
- { name: BELVEDERE_POD_DOMAIN, value: {{ include "belvedere.domain" . | quote }} }
- name: BELVEDERE_ADMIN_TOKEN
  valueFrom:
    secretKeyRef: { name: {{ include "belvedere.secret" . | quote }}, key: admin-token{{ if .isTokenOptional }}, optional: true{{ end }} }
{{- end }}
