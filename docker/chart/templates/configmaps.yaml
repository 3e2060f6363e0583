{{- $seeds := list }}
{{- range until (min 3 (include "belvedere.replicas" .) | int) }}
{{- $seeds = append $seeds (printf "%s-%d.%s" (include "belvedere.name" $) . (include "belvedere.domain" $)) }}
{{- end -}}
# The seeds are not in the pod template, so that scaling restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "belvedere.name" . }}-seeds
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "belvedere.labels" . | nindent 4 }}
data:
  seeds: {{ join "," $seeds | quote }}
---
# The pods record their host ids here (node/kubernetes/pod-history.ts). Like the volumes, it outlives the release.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "belvedere.name" . }}-members
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "belvedere.labels" . | nindent 4 }}
  annotations: { helm.sh/resource-policy: keep, argocd.argoproj.io/sync-wave: "-2" }
