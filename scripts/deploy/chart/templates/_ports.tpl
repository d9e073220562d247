{{/* The ports of the gateways, as further items of a flow sequence. `field` is the name for the number. */}}
{{- define "rollcall.gatewayPorts" }}
{{- range $name := .values.gateways }}
{{- $port := index $.values.ports $name | required (printf "ports: %s has no port" $name) | int }}
{{- printf ", { name: %s, %s: %d }" $name $.field $port }}
{{- if eq $name "nacos" }}{{ printf ", { name: nacos-grpc, %s: %d }" $.field (add $port 1000) }}{{ end }}
{{- if eq $name "dns" }}{{ printf ", { name: dns-udp, %s: %d, protocol: UDP }" $.field $port }}{{ end }}
{{- end }}
{{- end }}
