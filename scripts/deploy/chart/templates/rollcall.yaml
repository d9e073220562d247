{{- $hasBackups := or .Values.backups.existingClaim .Values.backups.storage }}
{{- $readyFor := .Values.readyFor | default (ternary "reads" "writes" (ge (int .Values.members) 5)) -}}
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
{{- with .Values.serviceAnnotations }}
  annotations: {{ toJson . }}
{{- end }}
spec:
  selector: { app: {{ .Release.Name }} }
  ports: [{ name: clients, port: 7401 }{{ include "rollcall.gatewayPorts" (dict "values" .Values "field" "port") }}]
{{- if has "dns" .Values.gateways }}
---
# A patch merges ports by number, so an upgrade can drop TCP or UDP from an existing service. This one is created whole.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-dns
spec:
  selector: { app: {{ .Release.Name }} }
  ports:
    - { name: dns, port: 53, targetPort: {{ int .Values.ports.dns }}, protocol: TCP }
    - { name: dns-udp, port: 53, targetPort: {{ int .Values.ports.dns }}, protocol: UDP }
{{- end }}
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
{{- with .Values.podAnnotations }}
      annotations: {{ toJson . }}
{{- end }}
    spec:
{{- include "rollcall.placement" $ }}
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
          image: {{ include "rollcall.image" . }}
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
{{- if $hasBackups }}
            - { name: ROLLCALL_BACKUP_DIR, value: /backups }
{{- end }}
{{- range $name, $value := .Values.environment }}
            - { name: {{ $name }}, value: {{ include "rollcall.option" $value }} }
{{- end }}
          readinessProbe:
            httpGet:
              path: /readyz
              port: clients
              scheme: HTTPS
{{- if eq $readyFor "reads" }}
              # Without the header, the service would lose all members when the cluster loses its majority.
              httpHeaders: [{ name: Rollcall-Ready-For, value: reads }]
{{- end }}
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
{{- if $hasBackups }}
            - { name: backups, mountPath: /backups }
{{- end }}
{{- range $.Values.extraVolumeMounts }}
            - {{ toJson . }}
{{- end }}
      volumes:
        - name: secrets
          secret: { secretName: {{ .Values.secret | default .Release.Name }}, defaultMode: 0440 }
{{- with .Values.backups.existingClaim }}
        - { name: backups, persistentVolumeClaim: { claimName: {{ quote . }} } }
{{- end }}
{{- range $.Values.extraVolumes }}
        - {{ toJson . }}
{{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
{{- if .Values.storageClass }}
        storageClassName: {{ .Values.storageClass }}
{{- end }}
        resources: { requests: { storage: {{ .Values.storage }} } }
{{- if .Values.backups.storage }}
    - metadata:
        name: backups
      spec:
        accessModes: [ReadWriteOnce]
{{- with .Values.backups.storageClass }}
        storageClassName: {{ . }}
{{- end }}
        resources: { requests: { storage: {{ .Values.backups.storage }} } }
{{- end }}
