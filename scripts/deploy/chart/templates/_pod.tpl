{{/* What the pods of members and of links share. `helm upgrade --reuse-values` leaves out the values that an older
chart did not have, so their defaults are in the templates. */}}

{{- define "rollcall.image" }}
{{- .Values.image }}{{ if not (contains ":" (base .Values.image)) }}:{{ .Chart.AppVersion }}{{ end }}
{{- end }}

{{/* Leaves out the image, so that a release changes only the image in kubernetes.yaml. */}}
{{- define "rollcall.podChecksum" }}
{{- include "rollcall.memberPod" . | replace (include "rollcall.image" .) "" | fromYaml | toJson | sha256sum | trunc 16 }}
{{- end }}

{{- define "rollcall.placement" }}
{{- range $field := list "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" }}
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

{{/* Takes two maps, and prints the first with the fields of the second. Unlike `merge`, it replaces each field whole. */}}
{{- define "rollcall.overridden" }}
{{- $result := first . }}
{{- range $field, $value := last . }}{{ $_ := set $result $field $value }}{{ end }}
{{- toYaml $result }}
{{- end }}

{{- define "rollcall.podSecurityContext" }}
{{- $context := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if not .Values.openShift }}{{ $context = merge $context (dict "runAsUser" 1000 "runAsGroup" 1000 "fsGroup" 1000) }}{{ end }}
{{- include "rollcall.overridden" (list $context .Values.podSecurityContext) }}
{{- end }}

{{- define "rollcall.securityContext" }}
{{- $context := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) }}
{{- include "rollcall.overridden" (list $context .Values.securityContext) }}
{{- end }}

{{/* Takes the root, the component, and maps of more labels. */}}
{{- define "rollcall.labels" }}
{{- $labels := dict "app.kubernetes.io/name" "rollcall" "app.kubernetes.io/instance" (first .).Release.Name "app.kubernetes.io/component" (index . 1) }}
{{- range rest (rest .) }}{{ $labels = mergeOverwrite $labels (. | default dict) }}{{ end }}
{{- toYaml $labels }}
{{- end }}
