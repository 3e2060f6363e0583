{{- $name := include "belvedere.name" . }}
{{- $labels := merge (include "belvedere.labels" . | fromYaml) .Values.monitoring.labels }}
{{- if .Values.monitoring.podMonitor }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ toJson $labels }}
spec:
  selector:
    matchLabels: {{- include "belvedere.selector" . | nindent 6 }}
  podMetricsEndpoints:
    - port: admin
      path: /metrics
      # The operator adds a label named endpoint, which would displace that of the metrics about peers.
      honorLabels: true
      authorization:
        credentials: { name: {{ include "belvedere.secret" . | quote }}, key: admin-token }
{{- end }}
{{- if .Values.monitoring.alerts }}
{{- $pods := printf "namespace=%q,pod=~\"%s-[0-9]+\"" .Release.Namespace $name }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ toJson $labels }}
spec:
  {{- .Files.Get "files/alerts.yaml" | replace "$PODS" $pods | replace "$NAMESPACE" .Release.Namespace | replace "$NAME" $name | nindent 2 }}
{{- end }}
{{- if .Values.monitoring.dashboard }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  namespace: {{ quote $.Release.Namespace }}
  labels: {{ merge (dict "grafana_dashboard" "1") $labels | toJson }}
data:
  belvedere.json: {{ .Files.Get "files/grafana-dashboard.json" | toJson }}
{{- end }}
