{{- $monitor := .Values.serviceMonitor | default dict }}
{{- if $monitor.tokenSecret }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  labels: {{- include "rollcall.labels" (list $ "monitor" $monitor.labels) | nindent 4 }}
spec:
  # This service also has the pods that are not ready.
  selector:
    matchLabels: {{- include "rollcall.labels" (list $ "members" (.Values.service | default dict).labels) | nindent 6 }}
  endpoints:
    - port: clients
      scheme: https
      tlsConfig:
        ca: { secret: { name: {{ .Values.secret | default .Release.Name | quote }}, key: ca.crt } }
        # Prometheus connects to the address of a pod, which the certificate does not name.
        serverName: {{ .Release.Name }}.{{ .Release.Namespace }}.svc
      authorization:
        credentials: { name: {{ quote $monitor.tokenSecret }}, key: token }
      # The alerts and the dashboard select this job. The Operator would name it after the service.
      relabelings: [{ action: replace, targetLabel: job, replacement: rollcall }]
{{- else if $monitor.labels }}
{{- fail "serviceMonitor.labels is set, but a ServiceMonitor needs a token. Set serviceMonitor.tokenSecret too." }}
{{- end }}
