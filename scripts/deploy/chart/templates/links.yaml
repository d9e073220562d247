{{- range $link := .Values.links }}
{{- $name := printf "%s-link-%s" $.Release.Name (required "links: each needs a name" $link.name) }}
{{- if $link.kubernetes }}
{{- $namespace := required "links: kubernetes needs a namespace" $link.kubernetes.namespace }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}
  namespace: {{ $namespace }}
rules:
  - { apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch] }
  - { apiGroups: [""], resources: [namespaces], verbs: [get] }
{{- if $link.kubernetes.export }}
  - { apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [create, update, delete] }
  - { apiGroups: [""], resources: [services], verbs: [get, list, create, delete] }
{{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}
  namespace: {{ $namespace }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }} }
subjects: [{ kind: ServiceAccount, name: {{ $name }}, namespace: {{ $.Release.Namespace }} }]
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ $name }}
spec:
  # One works, and one stands by.
  replicas: 2
  selector: { matchLabels: { app: {{ $name }} } }
  template:
    metadata:
      labels: {{- include "rollcall.labels" (list $ "link" $.Values.podLabels (dict "app" $name)) | nindent 8 }}
{{- with $.Values.podAnnotations }}
      annotations: {{ toJson . }}
{{- end }}
    spec:
{{- include "rollcall.placement" $ }}
{{- if $link.kubernetes }}
      serviceAccountName: {{ $name }}
{{- else }}
      automountServiceAccountToken: false
{{- end }}
      enableServiceLinks: false
      securityContext: {{- include "rollcall.podSecurityContext" $ | nindent 8 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector: { matchLabels: { app: {{ $name }} } }
      containers:
        - name: link
          image: {{ include "rollcall.image" $ }}
          args:
            - link
            - run
            - {{ $link.name | quote }}
{{- if $link.kubernetes }}
            - kubernetes://kubernetes.default.svc/{{ $link.kubernetes.namespace }}
            - --remote-ca-file=/var/run/secrets/kubernetes.io/serviceaccount/ca.crt
            - --remote-secret-file=/var/run/secrets/kubernetes.io/serviceaccount/token
{{- range $link.kubernetes.export }}
            - {{ printf "--export=%s" . | quote }}
{{- end }}
{{- else }}
            - {{ required "links: each needs a url, or kubernetes" $link.url | quote }}
{{- end }}
            - --metrics-listen=0.0.0.0:7601
{{- range $link.arguments }}
            - {{ include "rollcall.option" . }}
{{- end }}
          ports: [{ name: metrics, containerPort: 7601 }]
          env:
            - name: ROLLCALL_SERVER
              value: >-
{{- range $i := until (int $.Values.members) }}
{{- if $i }},{{ end }}
                https://{{ $.Release.Name }}-{{ $i }}.{{ $.Release.Name }}-members.{{ $.Release.Namespace }}.svc:7401
{{- end }}
            - { name: ROLLCALL_CA_FILE, value: /etc/rollcall/ca.crt }
            - name: ROLLCALL_TOKEN
              valueFrom: { secretKeyRef: { name: {{ required "links: each needs a tokenSecret" $link.tokenSecret }}, key: token } }
{{- if $link.remoteSecret }}
            - name: ROLLCALL_REMOTE_SECRET
              valueFrom: { secretKeyRef: { name: {{ $link.remoteSecret }}, key: secret } }
{{- end }}
          livenessProbe:
            httpGet: { path: /metrics, port: metrics }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          resources:
            requests: { cpu: 100m, memory: 256Mi }
            limits: { memory: 1Gi }
          securityContext: {{- include "rollcall.securityContext" $ | nindent 12 }}
          volumeMounts:
            - { name: authority, mountPath: /etc/rollcall, readOnly: true }
{{- range $.Values.extraVolumeMounts }}
            - {{ toJson . }}
{{- end }}
      volumes:
        # Without the members' key and their tokens.
        - name: authority
          secret:
            secretName: {{ $.Values.secret | default $.Release.Name }}
            items: [{ key: ca.crt, path: ca.crt }]
{{- range $.Values.extraVolumes }}
        - {{ toJson . }}
{{- end }}
{{- end }}
