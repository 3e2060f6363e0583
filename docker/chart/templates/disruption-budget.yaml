apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "belvedere.name" . }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "belvedere.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "belvedere.selector" . | nindent 6 }}
