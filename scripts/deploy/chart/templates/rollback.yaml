{{- /*
A rollback renders no template, so a job makes the check of checks.yaml. Without a cluster `lookup` finds nothing, so
`helm template` leaves the job out: tools that know no hooks would run it at once.
*/}}
{{- if or (lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name) (lookup "v1" "Secret" .Release.Namespace (.Values.secret | default .Release.Name)) }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-rollback-check
  annotations:
    helm.sh/hook: pre-rollback
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 120
  template:
    metadata:
      labels: {{- include "rollcall.labels" (list $ "rollback-check" .Values.podLabels) | nindent 8 }}
    spec:
{{- include "rollcall.placement" $ }}
      restartPolicy: Never
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext: {{- include "rollcall.podSecurityContext" $ | nindent 8 }}
      containers:
        - name: check
          image: {{ include "rollcall.image" $ }}
          command:
            - sh
            - -c
            - |
              # A rollout goes from the highest pod down, and waits only for the pods above the one that it restarts.
              tolerated=$(( ($# - 1) / 2 )) number=0 down=0 below=0
              for url; do
                if ! rollcall check ready --server "$url"; then down=$((down + 1))
                elif [ $number -ge {{ int .Values.partition }} ]; then below=$down
                fi
                number=$((number + 1))
              done
              # A cluster that has lost its quorum already can only gain.
              [ $below -gt 0 ] && [ $below = $tolerated ] && [ $down = $tolerated ] || exit 0
              echo "This rollback would restart another member, and the cluster would lose its quorum. Try again when all pods are ready."
              echo "If this rollback is the repair, accept that writes stop during each restart: add --no-hooks."
              exit 1
            - check
{{- range $i := until (int .Values.members) }}
            - https://{{ $.Release.Name }}-{{ $i }}.{{ $.Release.Name }}-members.{{ $.Release.Namespace }}.svc:7401
{{- end }}
          env: [{ name: ROLLCALL_CA_FILE, value: /etc/rollcall/ca.crt }]
          resources:
            requests: { cpu: 100m, memory: 128Mi }
            limits: { memory: 256Mi }
          securityContext: {{- include "rollcall.securityContext" $ | nindent 12 }}
          volumeMounts: [{ name: authority, mountPath: /etc/rollcall, readOnly: true }]
      volumes:
        - name: authority
          secret:
            secretName: {{ .Values.secret | default .Release.Name }}
            items: [{ key: ca.crt, path: ca.crt }]
{{- end }}
