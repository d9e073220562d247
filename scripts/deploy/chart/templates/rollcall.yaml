{{- $service := .Values.service | default dict -}}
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
  labels: {{- include "rollcall.labels" (list $ "clients" $service.labels) | nindent 4 }}
{{- with .Values.serviceAnnotations }}
  annotations: {{ toJson . }}
{{- end }}
spec:
{{- range $field, $value := omit $service "labels" }}
{{- if $value }}
  {{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
  selector: { app: {{ .Release.Name }} }
{{- /* DNS has no tokens, so it stays inside Kubernetes. */}}
{{- $gateways := .Values.gateways | default list }}
{{- if ne ($service.type | default "ClusterIP") "ClusterIP" }}{{ $gateways = without $gateways "dns" }}{{ end }}
  ports: [{ name: clients, port: 7401 }{{ include "rollcall.gatewayPorts" (dict "values" (dict "gateways" $gateways "ports" .Values.ports) "field" "port") }}]
{{- if has "dns" .Values.gateways }}
---
# A patch merges ports by number, so an upgrade can drop TCP or UDP from an existing service. This one is created whole.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-dns
  labels: {{- include "rollcall.labels" (list $ "dns" $service.labels) | nindent 4 }}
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
  labels: {{- include "rollcall.labels" (list $ "members" $service.labels) | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: {{ .Release.Name }} }
  ports: [{ name: clients, port: 7401 }, { name: members, port: 7501 }{{ include "rollcall.gatewayPorts" (dict "values" .Values "field" "port") }}]
---
# The list is not in the pod template, where a change would restart every pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-members
data:
  members: >-
{{- range $i := until (int .Values.members) }}
{{- if $i }},{{ end }}
    {{ $.Release.Name }}-{{ $i }}=https://{{ $.Release.Name }}-{{ $i }}.{{ $.Release.Name }}-members.{{ $.Release.Namespace }}.svc:7501
{{- end }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  # Tells the next Helm upgrade whether it would restart the pods.
  annotations: { rollcall/pod-checksum: {{ include "rollcall.podChecksum" . | quote }} }
spec:
  serviceName: {{ .Release.Name }}-members
  replicas: {{ .Values.members }}
  # All members of the list have to be up for the first start.
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: {{ .Values.partition }} } }
  selector: { matchLabels: { app: {{ .Release.Name }} } }
  template:
{{- block "rollcall.memberPod" . }}
{{- $hasBackups := or .Values.backups.existingClaim .Values.backups.storage }}
{{- $selector := dict "matchLabels" (dict "app" .Release.Name) }}
{{- $readyFor := .Values.readyFor | default (ternary "reads" "writes" (ge (int .Values.members) 5)) }}
    metadata:
      labels: {{- include "rollcall.labels" (list $ "member" .Values.podLabels $selector.matchLabels) | nindent 8 }}
      annotations: {{- include "rollcall.overridden" (list (dict "kubectl.kubernetes.io/default-container" "rollcall") .Values.podAnnotations) | nindent 8 }}
    spec:
{{- include "rollcall.placement" $ }}
      # In a pod, the image keeps a member serving for 5 s after SIGTERM.
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {{- include "rollcall.podSecurityContext" $ | nindent 8 }}
{{- $affinity := .Values.affinity | default dict | deepCopy }}
{{- if not .Values.sharedMachines }}
      # No machine has two members.
{{- $apart := $affinity.podAntiAffinity | default dict }}
{{- $required := "requiredDuringSchedulingIgnoredDuringExecution" }}
{{- $rules := append (get $apart $required | default list) (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $selector) }}
{{- $_ := set $affinity "podAntiAffinity" (set $apart $required $rules) }}
{{- end }}
{{- with $affinity }}
      affinity: {{- toYaml . | nindent 8 }}
{{- end }}
      topologySpreadConstraints:
{{- /* With DoNotSchedule, no pod would start on nodes without a zone label. */}}
{{- range .Values.topologySpreadConstraints | default (list dict) }}
{{- $overZones := dict "maxSkew" 1 "topologyKey" "topology.kubernetes.io/zone" "whenUnsatisfiable" "ScheduleAnyway" "labelSelector" $selector }}
        - {{ include "rollcall.overridden" (list $overZones .) | indent 10 | trim }}
{{- end }}
      initContainers:
        # Ends at once, unless `kubectl rollcall` has paused the pods to work on their volumes.
        - name: maintenance
          image: {{ include "rollcall.image" . }}
          command:
            - sh
            - -c
            - |
              [ -n "$PAUSED" ] || exit 0
              echo "Paused for a restore, by the ConfigMap {{ .Release.Name }}-maintenance."
              trap 'exit 1' TERM
              sleep infinity & wait
          env:
            - name: PAUSED
              valueFrom: { configMapKeyRef: { name: {{ .Release.Name }}-maintenance, key: paused, optional: true } }
{{- with get (.Values.environment | default dict) "NODE_OPTIONS" }}
            - { name: NODE_OPTIONS, value: {{ quote . }} }
{{- end }}
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- include "rollcall.securityContext" $ | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /data }
{{- if $hasBackups }}
            - { name: backups, mountPath: /backups, readOnly: true }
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
              valueFrom: { configMapKeyRef: { name: {{ .Release.Name }}-members, key: members } }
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
{{- if has "dns" (.Values.gateways | default list) }}
            - { name: ROLLCALL_DNS_READS, value: {{ required "DNS has no tokens, so say what anyone who reaches it may look up: set dnsReads=default/services for the namespace default, or dnsReads=services for all namespaces." .Values.dnsReads | quote }} }
{{- end }}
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
            periodSeconds: 2
            timeoutSeconds: 5
          # Generous, because a busy member is not a dead one.
          livenessProbe:
            httpGet: { path: /livez, port: clients, scheme: HTTPS }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          resources: {{- toYaml .Values.resources | nindent 12 }}
          securityContext: {{- include "rollcall.securityContext" $ | nindent 12 }}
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
