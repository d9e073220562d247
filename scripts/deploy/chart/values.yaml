# The image that scripts/docker/Dockerfile makes. Without a tag, it gets the chart's version.
image: rollcall
# As in a pod, such as [{ name: my-registry }].
imagePullSecrets: []

# Members that create the cluster together: 3 or 5. After you raise it, run `kubectl rollcall admit`.
members: 5

# Before you lower `members`, remove the surplus members from the cluster and name them here: src/manual/kubernetes.md.
removedMembers: []

# What a ready pod can serve: reads, also without a leader, or writes. Default: reads with 5 or more members, else writes.
readyFor: ""

# How many members keep their image in an upgrade. With 1 you can roll back without data loss: src/manual/upgrades.md.
partition: 0

# Helm refuses an upgrade that would take the quorum while pods are down. The refusal names the revision to set here.
acceptOutageInRevision: 0

# The secret with tls.crt, tls.key, ca.crt and tokens.json. Default: the name of the release.
secret: ""

# The protocols to serve beside the HTTP API, such as [consul, dns]. Any of the names under `ports`.
gateways: []

# Required with the gateway dns, which has no tokens: the services that anyone who reaches it may look up.
# Such as default/services for one namespace, or services for all.
dnsReads: ""

# The port of each gateway, in the pods and in the services. Nacos also uses its port + 1000.
ports: { consul: 8500, dns: 8600, etcd: 2379, nacos: 8848, xds: 7443, zookeeper: 2181 }

# Links to Kubernetes Services, other registries or other regions: src/manual/kubernetes-link.md.
links: []

# More options of each member, such as { ROLLCALL_LOG_LEVEL: debug }.
environment: {}

# For each member. How much it needs: src/manual/sizing.md.
storage: 10Gi
storageClass: ""
resources:
  requests: { cpu: "1", memory: 2Gi }
  limits: { memory: 2Gi }

# Scheduled backups, off by default. Set `existingClaim` or `storage`.
backups:
  # A ReadWriteMany claim that all members share.
  existingClaim: ""
  # The size of a second volume for each member. Kubernetes allows this only at installation.
  storage: ""
  storageClass: ""

# For the pods of members and of links.
nodeSelector: {}
tolerations: []
podAnnotations: {}
extraVolumes: []
extraVolumeMounts: []
podLabels: {}
priorityClassName: ""
# Each field replaces the default, which meets the Pod Security Standard "restricted" with user and group 1000.
podSecurityContext: {}
securityContext: {}
# Leaves out the user and the groups, which OpenShift assigns.
openShift: false

# For the pods of members. It adds to the rule that no machine has two members.
affinity: {}
# By default, members spread over zones where they can. A constraint takes the fields that it lacks from that default,
# so [{ whenUnsatisfiable: DoNotSchedule }] enforces the spread.
topologySpreadConstraints: []

# For the service that clients use.
serviceAnnotations: {}
service:
  # ClusterIP by default. NodePort and LoadBalancer leave out DNS, which has no tokens.
  type: ""
  loadBalancerSourceRanges: []
  # For all services.
  labels: {}

# For the Prometheus Operator. Set `tokenSecret` to create a ServiceMonitor: src/manual/kubernetes.md.
serviceMonitor:
  # A secret whose key `token` has a token with the right read.
  tokenSecret: ""
  # The labels by which your Prometheus selects ServiceMonitors.
  labels: {}

# Whether a machine may run several members. For trials only.
sharedMachines: false
