# Five members with TLS and tokens, in the namespace default. src/manual/kubernetes.md says how to make the secret.
# This is what `helm template rollcall scripts/deploy/chart` prints.

apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rollcall
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: rollcall } }
---
# The list is not in the pod template, where a change would restart every pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: rollcall-members
data:
  members: >-
    rollcall-0=https://rollcall-0.rollcall-members.default.svc:7501,
    rollcall-1=https://rollcall-1.rollcall-members.default.svc:7501,
    rollcall-2=https://rollcall-2.rollcall-members.default.svc:7501,
    rollcall-3=https://rollcall-3.rollcall-members.default.svc:7501,
    rollcall-4=https://rollcall-4.rollcall-members.default.svc:7501
---
apiVersion: v1
kind: Service
metadata:
  name: rollcall
  labels:
    app.kubernetes.io/component: clients
    app.kubernetes.io/instance: rollcall
    app.kubernetes.io/name: rollcall
spec:
  selector: { app: rollcall }
  ports: [{ name: clients, port: 7401 }]
---
# Gives each member a name of its own. Members must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: rollcall-members
  labels:
    app.kubernetes.io/component: members
    app.kubernetes.io/instance: rollcall
    app.kubernetes.io/name: rollcall
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: { app: rollcall }
  ports: [{ name: clients, port: 7401 }, { name: members, port: 7501 }]
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: rollcall
  # Tells the next Helm upgrade whether it would restart the pods.
  annotations: { rollcall/pod-checksum: "8830128b868f82cb" }
spec:
  serviceName: rollcall-members
  replicas: 5
  # All members of the list have to be up for the first start.
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: 0 } }
  selector: { matchLabels: { app: rollcall } }
  template:
    metadata:
      labels:
        app: rollcall
        app.kubernetes.io/component: member
        app.kubernetes.io/instance: rollcall
        app.kubernetes.io/name: rollcall
      annotations:
        kubectl.kubernetes.io/default-container: rollcall
    spec:
      # In a pod, the image keeps a member serving for 5 s after SIGTERM.
      terminationGracePeriodSeconds: 30
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        fsGroup: 1000
        runAsGroup: 1000
        runAsNonRoot: true
        runAsUser: 1000
        seccompProfile:
          type: RuntimeDefault
      # No machine has two members.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - labelSelector:
                matchLabels:
                  app: rollcall
              topologyKey: kubernetes.io/hostname
      topologySpreadConstraints:
        - labelSelector:
            matchLabels:
              app: rollcall
          maxSkew: 1
          topologyKey: topology.kubernetes.io/zone
          whenUnsatisfiable: ScheduleAnyway
      initContainers:
        # Ends at once, unless `kubectl rollcall` has paused the pods to work on their volumes.
        - name: maintenance
          image: rollcall:2.0.0
          command:
            - sh
            - -c
            - |
              [ -n "$PAUSED" ] || exit 0
              echo "Paused for a restore, by the ConfigMap rollcall-maintenance."
              trap 'exit 1' TERM
              sleep infinity & wait
          env:
            - name: PAUSED
              valueFrom: { configMapKeyRef: { name: rollcall-maintenance, key: paused, optional: true } }
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: "1"
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - { name: data, mountPath: /data }
      containers:
        - name: rollcall
          image: rollcall:2.0.0
          ports: [{ name: clients, containerPort: 7401 }, { name: members, containerPort: 7501 }]
          env:
            - name: ROLLCALL_ID
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: ROLLCALL_ADVERTISE
              value: https://$(ROLLCALL_ID).rollcall-members.default.svc:7401
            - name: ROLLCALL_MEMBERS
              valueFrom: { configMapKeyRef: { name: rollcall-members, key: members } }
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
          readinessProbe:
            httpGet:
              path: /readyz
              port: clients
              scheme: HTTPS
              # Without the header, the service would lose all members when the cluster loses its majority.
              httpHeaders: [{ name: Rollcall-Ready-For, value: reads }]
            periodSeconds: 2
            timeoutSeconds: 5
          # Generous, because a busy member is not a dead one.
          livenessProbe:
            httpGet: { path: /livez, port: clients, scheme: HTTPS }
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          resources:
            limits:
              memory: 2Gi
            requests:
              cpu: "1"
              memory: 2Gi
          securityContext:
            allowPrivilegeEscalation: false
            capabilities:
              drop:
                - ALL
            readOnlyRootFilesystem: true
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: secrets, mountPath: /etc/rollcall, readOnly: true }
      volumes:
        - name: secrets
          secret: { secretName: rollcall, defaultMode: 0440 }
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: 10Gi } }
