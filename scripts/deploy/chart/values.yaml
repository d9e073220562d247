# The image that scripts/docker/Dockerfile makes.
image: rollcall

# Members that create the cluster together: 3 or 5.
members: 5

# How many members keep their image in an upgrade. With 1 you can go back without a loss: src/manual/upgrades.md.
partition: 0

# The secret with tls.crt, tls.key, ca.crt and tokens.json. Default: the name of the release.
secret: ""

# More options of each member, such as { ROLLCALL_LOG_LEVEL: debug }.
environment: {}

# For each member. How much it needs: src/manual/operations.md.
storage: 10Gi
storageClass: ""
resources:
  requests: { cpu: 500m, memory: 512Mi }
  limits: { memory: 2Gi }

# Whether a machine may run several members. For trials only.
sharedMachines: false
