{{- /* Refuses values that would harm a running cluster. It creates nothing. */}}
{{- $members := int .Values.members }}
{{- range $i := until $members }}
{{- $pod := printf "%s-%d" $.Release.Name $i }}
{{- if has $pod $.Values.removedMembers }}
{{- fail (printf "removedMembers names %s, but members=%d would start it. Delete its claim data-%s, and take it off the list." $pod $members $pod) }}
{{- end }}
{{- end }}

{{- /* A voter whose pod is gone still counts for the quorum. */}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name | dig "spec" "replicas" 0 | int }}
{{- $surplus := list }}
{{- range $i := untilStep $members $running 1 }}
{{- $surplus = append $surplus (printf "%s-%d" $.Release.Name $i) }}
{{- end }}
{{- range $surplus }}
{{- if not (has . $.Values.removedMembers) }}
{{- fail (printf "members=%d would stop voters, and the cluster could lose its quorum. First run `rollcall members remove` for %s. Then add --set 'removedMembers={%s}'." $members (join " and " $surplus) (join "," $surplus)) }}
{{- end }}
{{- end }}

{{- if and .Values.backups.existingClaim .Values.backups.storage }}
{{- fail "backups: set existingClaim or storage, not both." }}
{{- end }}
{{- if and .Values.backups.storageClass (not .Values.backups.storage) }}
{{- fail "backups: storageClass has no effect without storage. Set the size of the volume, such as backups.storage=10Gi." }}
{{- end }}

{{- /* Kubernetes would take the pods, and every member would end at its start. */}}
{{- $userOf := dict "7401" "the HTTP API" "7501" "the traffic between members" }}
{{- range $name := .Values.gateways }}
{{- $port := index $.Values.ports $name | required (printf "ports: %s has no port" $name) | int }}
{{- range $one := ternary (list $port (add $port 1000)) (list $port) (eq $name "nacos") }}
{{- with get $userOf (toString $one) }}
{{- fail (printf "ports: %s and %s both need port %d. Change ports.%s." . $name $one $name) }}
{{- end }}
{{- $_ := set $userOf (toString $one) $name }}
{{- end }}
{{- end }}

{{- if hasKey (.Values.podLabels | default dict) "app" }}
{{- fail "podLabels: the chart selects its pods by the label app. Use another label." }}
{{- end }}
