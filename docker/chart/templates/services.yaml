# The contact point for clients.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "belvedere.name" . }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "belvedere.labels" . | nindent 4 }}
spec:
  selector: {{- include "belvedere.selector" . | nindent 4 }}
  ports:
    - { name: cql, port: 9042 }
---
# Gives each pod a DNS name even before it is ready, because nodes discover each other during startup.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "belvedere.name" . }}-nodes
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "belvedere.labels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "belvedere.selector" . | nindent 4 }}
  ports:
    - { name: cql, port: 9042 }
    - { name: internode, port: 7000 }
    - { name: admin, port: 7199 }
{{- if include "belvedere.consoleOrigin" . }}
---
# The target of the proxy that publishes the console. A session exists on one node, so a proxy must stay with its pod.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "belvedere.name" . }}-console
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "belvedere.labels" . | nindent 4 }}
spec:
  selector: {{- include "belvedere.selector" . | nindent 4 }}
  sessionAffinity: ClientIP
  ports:
    - { name: console, port: 7443 }
{{- end }}
