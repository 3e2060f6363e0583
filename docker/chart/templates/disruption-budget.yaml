apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "belvedere.name" . }}
  labels: {{- include "belvedere.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "belvedere.selector" . | nindent 6 }}
