{{- if .Values.scaleGuard -}}
# Scaling to 0 and back is allowed: it stops and starts the whole cluster.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: {{ include "belvedere.globalName" . }}
  labels: {{- include "belvedere.labels" . | nindent 4 }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: { kubernetes.io/metadata.name: {{ quote .Release.Namespace }} }
    resourceRules:
      - apiGroups: [apps]
        apiVersions: [v1]
        operations: [UPDATE]
        resources: [statefulsets/scale]
        resourceNames: [{{ include "belvedere.name" . }}]
  validations:
    - expression: "!has(object.spec.replicas) || object.spec.replicas in [0, {{ include "belvedere.replicas" . }}]"
      message: Change the number of nodes with helm upgrade --set replicas=N, which decommissions those that leave
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: {{ include "belvedere.globalName" . }}
  labels: {{- include "belvedere.labels" . | nindent 4 }}
spec:
  policyName: {{ include "belvedere.globalName" . }}
  validationActions: [Deny]
{{- end }}
