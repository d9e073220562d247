{{- /* Refuses values that would harm a running cluster. It creates nothing. */}}
{{- $members := int .Values.members }}
{{- range $i := until $members }}
{{- $pod := printf "%s-%d" $.Release.Name $i }}
{{- if has $pod $.Values.removedMembers }}
{{- fail (printf "removedMembers names %s, but members=%d would start it. Delete its claim data-%s, and take it off the list." $pod $members $pod) }}
{{- end }}
{{- end }}

{{- /* A voter whose pod is gone still counts for the quorum. */}}
{{- $set := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $running := $set | dig "spec" "replicas" 0 | int }}
{{- $surplus := list }}
{{- range $i := untilStep $members $running 1 }}
{{- $surplus = append $surplus (printf "%s-%d" $.Release.Name $i) }}
{{- end }}
{{- range $surplus }}
{{- if not (has . $.Values.removedMembers) }}
{{- fail (printf "members=%d would stop voters, and the cluster could lose its quorum. First run `rollcall members remove` for %s. Then add --set 'removedMembers={%s}'." $members (join " and " $surplus) (join "," $surplus)) }}
{{- end }}
{{- end }}

{{- /*
A rollout goes from the highest pod down. It waits for the pods above the one that it restarts, and ignores those below:
https://github.com/kubernetes/kubernetes/issues/96218. The override names one revision, or --reuse-values would keep it in force.
*/}}
{{- if and (lt ($set | dig "status" "readyReplicas" 0 | int) $running) (ne (int .Values.acceptOutageInRevision) .Release.Revision) }}
{{- $partition := int .Values.partition }}
{{- $restarts := or
  (ne ($set | dig "metadata" "annotations" "rollcall/pod-checksum" "") (include "rollcall.podChecksum" .))
  (ne (first $set.spec.template.spec.containers).image (include "rollcall.image" .))
  (lt $partition ($set | dig "spec" "updateStrategy" "rollingUpdate" "partition" 0 | int)) }}
{{- if $restarts }}
{{- $voters := min $members $running | int }}
{{- $down := list }}
{{- $downDuringRestart := list }}
{{- range $i := until $voters }}
{{- $name := printf "%s-%d" $.Release.Name $i }}
{{- $pod := lookup "v1" "Pod" $.Release.Namespace $name }}
{{- $isReady := false }}
{{- range $pod | dig "status" "conditions" list }}
{{- if and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp) }}{{ $isReady = true }}{{ end }}
{{- end }}
{{- if not $isReady }}{{ $down = append $down $name }}
{{- else if ge $i $partition }}{{ $downDuringRestart = $down }}
{{- end }}
{{- end }}
{{- /* A cluster that has lost its quorum already can only gain. */}}
{{- $tolerated := div (sub $voters 1) 2 }}
{{- if and $downDuringRestart (eq (len $downDuringRestart) $tolerated) (eq (len $down) $tolerated) }}
{{- fail (printf "This upgrade would restart another member while %s %s not ready, and the cluster would lose its quorum. Try again when all pods are ready. If this upgrade is the repair, accept that writes stop during each restart: add --set acceptOutageInRevision=%d." (join " and " $down) (ternary "is" "are" (eq (len $down) 1)) .Release.Revision) }}
{{- end }}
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
