{{- if .Values.backup.location }}
{{- /* The restore is never scheduled. Its CronJob is only a template for `kubectl create job --from`. */}}
{{- range $task := list "backup" "restore" }}
---
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "belvedere.name" $ }}-{{ $task }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "belvedere.labels" $ | nindent 4 }}
spec:
  schedule: {{ quote $.Values.backup.schedule }}
  suspend: {{ or (eq $task "restore") $.Values.backup.suspend }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # These codes mean that a backup was taken, but without the nodes that are down. A retry would only add another.
      podFailurePolicy:
        rules:
          - { action: FailJob, onExitCodes: { operator: In, values: [3, 4] } }
      template:
        metadata:
          labels: {{- include "belvedere.labels" $ | nindent 12 }}
        spec:
          {{- include "belvedere.pod" $ | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: {{ $task }}
              {{- include "belvedere.container" $ | nindent 14 }}
              command: [sh, -ec]
              args:
                - |
                  {{- if eq $task "restore" }}
                  host=$(node /opt/belvedere/dist/node/kubernetes/live-node.js)
                  belvedere restore --host "$host" "$LOCATION" "$@"
                - restore
                {{- range $.Values.backup.restoreArgs }}
                - {{ quote . }}
                {{- end }}
                  {{- else }}
                  hosts=$(node /opt/belvedere/dist/node/kubernetes/live-node.js --all)
                  # An image before 0.6.0 prints one host, and finds the others itself.
                  case "$hosts" in *,*) flag=--hosts ;; *) flag=--host ;; esac
                  belvedere backup "$flag" "$hosts" "$LOCATION"
                  {{- with $.Values.backup.keep }}
                  belvedere backups prune "$LOCATION" --keep {{ int . }}
                  {{- end }}
                  {{- end }}
              env:
                {{- include "belvedere.env" $ | nindent 16 }}
                - { name: LOCATION, value: {{ quote $.Values.backup.location }} }
                - { name: AWS_REGION, value: {{ quote $.Values.backup.region }} }
                {{- with $.Values.backup.endpoint }}
                - { name: AWS_ENDPOINT_URL, value: {{ quote . }} }
                {{- end }}
                {{- if $.Values.backup.caSecret }}
                - { name: AWS_CA_BUNDLE, value: /etc/belvedere/s3/ca.crt }
                {{- end }}
                {{- range $.Values.backup.extraEnv }}
                - {{ toJson . }}
                {{- end }}
              {{- if or $.Values.backup.existingSecret (not $.Values.backup.useRole) }}
              envFrom:
                - secretRef:
                    name: {{ required "backup.location requires backup.existingSecret or backup.useRole" $.Values.backup.existingSecret | quote }}
              {{- end }}
              resources: {{ toJson $.Values.backup.resources }}
              volumeMounts:
                - { name: tmp, mountPath: /tmp }
                {{- if $.Values.backup.caSecret }}
                - { name: ca, mountPath: /etc/belvedere/s3, readOnly: true }
                {{- end }}
          volumes:
            - { name: tmp, emptyDir: {} }
            {{- with $.Values.backup.caSecret }}
            - { name: ca, secret: { secretName: {{ quote . }}, items: [{ key: ca.crt, path: ca.crt }] } }
            {{- end }}
{{- end }}
{{- end }}
