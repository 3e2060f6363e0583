apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ include "belvedere.name" . }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "belvedere.labels" . | nindent 4 }}
  annotations: {{ merge (dict "argocd.argoproj.io/sync-wave" "-2") (.Values.serviceAccountAnnotations | default dict) | toJson }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "belvedere.name" . }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "belvedere.labels" . | nindent 4 }}
  annotations: { argocd.argoproj.io/sync-wave: "-2" }
rules:
  - { apiGroups: [""], resources: [configmaps], resourceNames: [{{ include "belvedere.name" . }}-members], verbs: [get, patch] }
  - { apiGroups: [apps], resources: [statefulsets], resourceNames: [{{ include "belvedere.name" . }}], verbs: [get] }
  - { apiGroups: [""], resources: [pods], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "belvedere.name" . }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "belvedere.labels" . | nindent 4 }}
  annotations: { argocd.argoproj.io/sync-wave: "-2" }
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ include "belvedere.name" . }} }
subjects:
  - { kind: ServiceAccount, name: {{ include "belvedere.name" . }}, namespace: {{ quote .Release.Namespace }} }
{{- if .Values.rackLabel }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "belvedere.globalName" . }}
  labels: {{- include "belvedere.labels" . | nindent 4 }}
rules:
  - { apiGroups: [""], resources: [nodes], verbs: [get] }
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "belvedere.globalName" . }}
  labels: {{- include "belvedere.labels" . | nindent 4 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: {{ include "belvedere.globalName" . }} }
subjects:
  - { kind: ServiceAccount, name: {{ include "belvedere.name" . }}, namespace: {{ quote .Release.Namespace }} }
{{- end }}
