{{/* What the pods of members and of links share. */}}

{{- define "rollcall.image" }}
{{- .Values.image }}{{ if not (contains ":" (base .Values.image)) }}:{{ .Chart.AppVersion }}{{ end }}
{{- end }}

{{- define "rollcall.placement" }}
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" }}
{{- with index $.Values $field }}
      {{ $field }}: {{ toJson . }}
{{- end }}
{{- end }}
{{- end }}

{{/* A value as an option takes it. Helm reads 3600000 as a float, and would print 3.6e+06. YAML reads `yes` as true. */}}
{{- define "rollcall.option" }}
{{- if kindIs "bool" . }}{{ ternary "yes" "no" . | quote }}
{{- else if kindIs "float64" . }}{{ toJson . | quote }}
{{- else }}{{ quote . }}
{{- end }}
{{- end }}
