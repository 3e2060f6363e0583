# Decommissions the pods that an upgrade or rollback is about to remove. If it fails, Helm changes nothing.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "belvedere.name" . }}-scale-down
  labels: {{- include "belvedere.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation
spec:
  backoffLimit: 0
  ttlSecondsAfterFinished: 86400
  template:
    metadata:
      labels: {{- include "belvedere.labels" . | nindent 8 }}
    spec:
      {{- include "belvedere.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: scale-down
          {{- include "belvedere.container" . | nindent 10 }}
          command: [node, /opt/belvedere/dist/node/kubernetes/scale-down.js, {{ quote .Values.replicas }}]
          env: {{- include "belvedere.env" . | nindent 12 }}
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { memory: 256Mi }
