{{- if not .Values.auth.existingSecret }}
{{- $saved := (lookup "v1" "Secret" .Release.Namespace (include "belvedere.name" .)).data | default dict -}}
# The values are generated once. The Secret outlives the release, because the password stays valid for the volumes.
apiVersion: v1
kind: Secret
metadata:
  name: {{ include "belvedere.name" . }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "belvedere.labels" . | nindent 4 }}
  annotations: { helm.sh/resource-policy: keep, argocd.argoproj.io/sync-wave: "-2" }
data:
  {{- range list "superuser-password" "cluster-secret" "admin-token" }}
  {{ . }}: {{ get $saved . | default (randAlphaNum 32 | b64enc) | quote }}
  {{- end }}
{{- end }}
