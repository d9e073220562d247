apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .Release.Name }}
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: {{ .Release.Name }} } }
---
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
spec:
  selector: { app: {{ .Release.Name }} }
  ports: [{ name: clients, port: 7401 }{{ include "rollcall.gatewayPorts" (dict "values" .Values "field" "port") }}]
---
# Gives each member a name of its own. Members must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-members
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: {{ .Release.Name }} }
  ports: [{ name: clients, port: 7401 }, { name: members, port: 7501 }{{ include "rollcall.gatewayPorts" (dict "values" .Values "field" "port") }}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
spec:
  serviceName: {{ .Release.Name }}-members
  replicas: {{ .Values.members }}
  # All members of the list have to be up for the first start.
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: {{ .Values.partition }} } }
  selector: { matchLabels: { app: {{ .Release.Name }} } }
  template:
    metadata:
      labels: { app: {{ .Release.Name }} }
    spec:
      terminationGracePeriodSeconds: 15
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
{{- if not .Values.sharedMachines }}
      # No machine has two members.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: { app: {{ .Release.Name }} } }
{{- end }}
      containers:
        - name: rollcall
          image: {{ .Values.image }}
          ports: [{ name: clients, containerPort: 7401 }, { name: members, containerPort: 7501 }{{ include "rollcall.gatewayPorts" (dict "values" .Values "field" "containerPort") }}]
          env:
            - name: ROLLCALL_ID
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: ROLLCALL_ADVERTISE
              value: https://$(ROLLCALL_ID).{{ .Release.Name }}-members.{{ .Release.Namespace }}.svc:7401
            - name: ROLLCALL_MEMBERS
              value: >-
{{- range $i := until (int .Values.members) }}
{{- if $i }},{{ end }}
                {{ $.Release.Name }}-{{ $i }}=https://{{ $.Release.Name }}-{{ $i }}.{{ $.Release.Name }}-members.{{ $.Release.Namespace }}.svc:7501
{{- end }}
            - { name: ROLLCALL_AUTH_TOKENS_FILE, value: /etc/rollcall/tokens.json }
            - { name: ROLLCALL_TLS_CERT_FILE, value: /etc/rollcall/tls.crt }
            - { name: ROLLCALL_TLS_KEY_FILE, value: /etc/rollcall/tls.key }
            - { name: ROLLCALL_TLS_CA_FILE, value: /etc/rollcall/ca.crt }
            - { name: ROLLCALL_PEER_TLS_CERT_FILE, value: /etc/rollcall/tls.crt }
            - { name: ROLLCALL_PEER_TLS_KEY_FILE, value: /etc/rollcall/tls.key }
            - { name: ROLLCALL_PEER_TLS_CA_FILE, value: /etc/rollcall/ca.crt }
            # For `rollcall` in the container.
            - { name: ROLLCALL_SERVER, value: "https://127.0.0.1:7401" }
            - { name: ROLLCALL_CA_FILE, value: /etc/rollcall/ca.crt }
{{- range .Values.gateways }}
            - { name: ROLLCALL_{{ upper . }}_LISTEN, value: "0.0.0.0:{{ index $.Values.ports . | int }}" }
{{- end }}
{{- range $name, $value := .Values.environment }}
            - { name: {{ $name }}, value: {{ $value | quote }} }
{{- end }}
          # Without the header, the service would lose all members when the cluster loses its majority.
          readinessProbe:
            httpGet:
              path: /readyz
              port: clients
              scheme: HTTPS
              httpHeaders: [{ name: Rollcall-Ready-For, value: reads }]
            periodSeconds: 5
            timeoutSeconds: 5
          # Generous, because a busy member is not a dead one.
          livenessProbe:
            httpGet: { path: /livez, port: clients, scheme: HTTPS }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secrets, mountPath: /etc/rollcall, readOnly: true }
      volumes:
        - name: secrets
          secret: { secretName: {{ .Values.secret | default .Release.Name }}, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
{{- if .Values.storageClass }}
        storageClassName: {{ .Values.storageClass }}
{{- end }}
        resources: { requests: { storage: {{ .Values.storage }} } }
