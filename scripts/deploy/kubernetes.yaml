# Five members with TLS and tokens, in the namespace default. src/manual/deployment.md says how to make the secret.
# This is what `helm template rollcall scripts/deploy/chart` prints.

apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: rollcall
spec:
  maxUnavailable: 1
  selector: { matchLabels: { app: rollcall } }
---
apiVersion: v1
kind: Service
metadata:
  name: rollcall
spec:
  selector: { app: rollcall }
  ports: [{ name: clients, port: 7401 }]
---
# Gives each member a name of its own. Members must find each other before they are ready.
apiVersion: v1
kind: Service
metadata:
  name: rollcall-members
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
spec:
  serviceName: rollcall-members
  replicas: 5
  # All members of the list have to be up for the first start.
  podManagementPolicy: Parallel
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: 0 } }
  selector: { matchLabels: { app: rollcall } }
  template:
    metadata:
      labels: { app: rollcall }
    spec:
      terminationGracePeriodSeconds: 15
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 1000
        runAsGroup: 1000
        fsGroup: 1000
        seccompProfile: { type: RuntimeDefault }
      # No machine has two members.
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector: { matchLabels: { app: rollcall } }
      containers:
        - name: rollcall
          image: rollcall:1.0.0
          ports: [{ name: clients, containerPort: 7401 }, { name: members, containerPort: 7501 }]
          env:
            - name: ROLLCALL_ID
              valueFrom: { fieldRef: { fieldPath: metadata.name } }
            - name: ROLLCALL_ADVERTISE
              value: https://$(ROLLCALL_ID).rollcall-members.default.svc:7401
            - name: ROLLCALL_MEMBERS
              value: >-
                rollcall-0=https://rollcall-0.rollcall-members.default.svc:7501,
                rollcall-1=https://rollcall-1.rollcall-members.default.svc:7501,
                rollcall-2=https://rollcall-2.rollcall-members.default.svc:7501,
                rollcall-3=https://rollcall-3.rollcall-members.default.svc:7501,
                rollcall-4=https://rollcall-4.rollcall-members.default.svc:7501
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
            periodSeconds: 5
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
              cpu: 500m
              memory: 512Mi
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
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
