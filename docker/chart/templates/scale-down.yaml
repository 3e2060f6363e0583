# Decommissions the pods that an upgrade or rollback is about to remove. If it fails, Helm changes nothing.
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "belvedere.name" . }}-scale-down
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "belvedere.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-upgrade,pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation
    # Argo CD would run the Helm hook even before the first installation, without its service account. It prefers
    # these annotations, which put the job after what it needs (wave -2) and before the StatefulSet (wave 0).
    argocd.argoproj.io/hook: Sync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation
    argocd.argoproj.io/sync-wave: "-1"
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
          command: [node, /opt/belvedere/dist/node/kubernetes/scale-down.js, {{ quote (include "belvedere.replicas" .) }}]
          {{- /* The lookup of a list is empty only if the chart cannot read the cluster. */}}
          {{- if not (or .Values.replicas (lookup "apps/v1" "StatefulSet" .Release.Namespace "")) }}
          args: [--assumed]
          {{- end }}
          # The first sync needs no token, and may create auth.existingSecret only after this job.
          env: {{- include "belvedere.env" (dict "Values" .Values "Release" .Release "isTokenOptional" true) | nindent 12 }}
          resources:
            requests: { cpu: 50m, memory: 128Mi }
            limits: { memory: 256Mi }
