{{- $name := include "belvedere.name" . }}
{{- $tlsFiles := "certificate: /etc/belvedere/tls/tls.crt, keyfile: /etc/belvedere/tls/tls.key" -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  namespace: {{ quote $.Release.Namespace }}
  labels: {{- include "belvedere.labels" . | nindent 4 }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ include "belvedere.replicas" . }}
  # A new cluster forms only once all seeds have responded, so no pod may wait for another to be ready.
  podManagementPolicy: Parallel
  # Gives drivers time to find a restarted node before the next one stops.
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "belvedere.selector" . | nindent 6 }}
  template:
    metadata:
      labels: {{- include "belvedere.selector" . | nindent 8 }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- include "belvedere.pod" . | nindent 6 }}
      # SIGTERM drains the node, so no preStop hook is needed.
      terminationGracePeriodSeconds: {{ .Values.terminationGracePeriodSeconds }}
      # As PID 1, a node would ignore a SIGTERM that arrives before it has installed its handler.
      shareProcessNamespace: true
      affinity:
        podAntiAffinity:
          {{- if eq .Values.spread "required" }}
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "belvedere.selector" . | nindent 18 }}
          {{- else }}
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {{- include "belvedere.selector" . | nindent 20 }}
          {{- end }}
      {{- if .Values.rackLabel }}
      topologySpreadConstraints:
        - topologyKey: {{ quote .Values.rackLabel }}
          maxSkew: 1
          whenUnsatisfiable: {{ eq .Values.spread "required" | ternary "DoNotSchedule" "ScheduleAnyway" }}
          labelSelector:
            matchLabels: {{- include "belvedere.selector" . | nindent 14 }}
      {{- end }}
      containers:
        - name: belvedere
          {{- include "belvedere.container" . | nindent 10 }}
          command: [node, /opt/belvedere/dist/node/kubernetes/start-pod.js]
          args:
            - {{ printf "--data-center=%s" .Values.dataCenter | quote }}
            - --admin-address=0.0.0.0
            - --admin-token-file=/etc/belvedere/secrets/admin-token
            - --cluster-secret-file=/etc/belvedere/secrets/cluster-secret
            {{- if .Values.auth.enabled }}
            - --authenticator=PasswordAuthenticator
            - --authorizer=CassandraAuthorizer
            {{- end }}
            {{- if and .Values.tls.existingSecret .Values.tls.client }}
            - "--client-encryption-options={enabled: true, {{ $tlsFiles }}}"
            {{- end }}
            {{- if and .Values.tls.existingSecret .Values.tls.internode }}
            - "--server-encryption-options={internode_encryption: all, {{ $tlsFiles }}, truststore: /etc/belvedere/tls/ca.crt}"
            {{- end }}
            {{- with include "belvedere.consoleOrigin" . }}
            - --console
            - --console-address=0.0.0.0
            - {{ printf "--console-origin=%s" . | quote }}
            {{- end }}
            {{- range .Values.extraArgs }}
            - {{ kindIs "string" . | ternary . (toJson .) | quote }}
            {{- end }}
          env:
            {{- include "belvedere.env" . | nindent 12 }}
            - { name: BELVEDERE_RACK_LABEL, value: {{ quote .Values.rackLabel }} }
            - { name: BELVEDERE_POD, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: CASSANDRA_LISTEN_ADDRESS, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: CASSANDRA_CLUSTER_NAME, value: {{ .Values.clusterName | default .Release.Name | quote }} }
            - { name: CASSANDRA_SEEDS, valueFrom: { configMapKeyRef: { name: {{ $name }}-seeds, key: seeds } } }
            {{- if .Values.auth.enabled }}
            - name: CASSANDRA_SUPERUSER_PASSWORD
              valueFrom:
                secretKeyRef: { name: {{ include "belvedere.secret" . | quote }}, key: superuser-password }
            {{- end }}
            {{- if .Values.tls.existingSecret }}
            - { name: SSL_CERTFILE, value: /etc/belvedere/tls/ca.crt }
            {{- end }}
          ports:
            - { name: cql, containerPort: 9042 }
            - { name: internode, containerPort: 7000 }
            - { name: admin, containerPort: 7199 }
            {{- if include "belvedere.consoleOrigin" . }}
            - { name: console, containerPort: 7443 }
            {{- end }}
          resources: {{ toJson .Values.resources }}
          # A pod may stream for hours or wait for an operator, and a restart would help with neither.
          startupProbe:
            httpGet: { path: /ready, port: admin }
            periodSeconds: 2
            timeoutSeconds: 5
            failureThreshold: 1000000
          readinessProbe:
            httpGet: { path: /ready, port: admin }
            periodSeconds: 5
            timeoutSeconds: 5
          # Unlike /ready, this succeeds on a node that was drained or decommissioned.
          livenessProbe:
            exec: { command: [nodetool, version] }
            periodSeconds: 30
            timeoutSeconds: 20
          volumeMounts:
            - { name: data, mountPath: /var/lib/cassandra }
            - { name: tmp, mountPath: /tmp }
            - { name: secrets, mountPath: /etc/belvedere/secrets, readOnly: true }
            {{- if .Values.tls.existingSecret }}
            - { name: tls, mountPath: /etc/belvedere/tls, readOnly: true }
            {{- end }}
      volumes:
        - { name: tmp, emptyDir: {} }
        - { name: secrets, secret: { secretName: {{ include "belvedere.secret" . | quote }} } }
        {{- with .Values.tls.existingSecret }}
        - { name: tls, secret: { secretName: {{ quote . }} } }
        {{- end }}
  volumeClaimTemplates:
    - metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ quote .Values.storage.size }} }
