# Alert rules for Prometheus. They expect that the job is called rollcall, as in prometheus.yml beside this file.
# critical: clients are affected, or will be after one more failure. warning: it can wait until the morning.
# The members diagnose problems, as for `rollcall doctor`. These rules add what a single member cannot see: that
# Prometheus gets no metrics, and what happens repeatedly.
# runbook_url leads to the manual in the console. Set the external label console_url to the console's address.
groups:
  - name: rollcall
    rules:
      # The Prometheus Operator gives each target the labels namespace and service. Ours then arrive as exported_*.
      - record: service:rollcall_service_problem:max
        expr: >
          max by (job, namespace, service, code) (label_replace(label_replace(rollcall_service_problem{job="rollcall"},
          "namespace", "$1", "exported_namespace", "(.+)"), "service", "$1", "exported_service", "(.+)"))
      # Without metrics all other rules are silent, so these three say why there are none.
      - alert: RollcallNoTargets
        expr: absent(up{job="rollcall"})
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: Prometheus has no target in the job rollcall, so no other alert about Rollcall can fire.
          action: "If the members run, correct the job's name or its service discovery. See whether they do: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/monitoring/no-targets"
      - alert: RollcallWrongJobName
        # A second job may scrape the members too, or those of another cluster.
        expr: count by (job) (rollcall_raft_has_leader{job!="rollcall"}) unless on () up{job="rollcall"}
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Prometheus scrapes members as the job {{ $labels.job }}, but the alerts select the job rollcall."
          action: "Rename the job to rollcall. In a ServiceMonitor, set jobLabel: app.kubernetes.io/name"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/monitoring/wrong-job-name"
      - alert: RollcallScrapeFails
        # `up` is 0 after a refusal too, and no series tells that from a member that is down.
        expr: max by (job) (up{job="rollcall"}) == 0
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: "Prometheus cannot scrape any member: its token is refused, TLS fails, or all members are down or out of reach."
          action: "Prometheus' page /targets shows the error. See whether the cluster works: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/monitoring/failed-scrapes"
      - alert: RollcallServiceEmpty
        expr: max by (job, namespace, service) (service:rollcall_service_problem:max{code="service_empty"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.service }} (namespace {{ $labels.namespace }}) has no instance left: the last one expired or lost its connection."
          action: "Start one: it registers by itself. To see which instances left, and why: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/service_empty"
      - alert: RollcallServiceNotUp
        # Long enough for a service whose instances all start at the same time.
        expr: max by (job, namespace, service) (service:rollcall_service_problem:max{code="service_not_up"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.service }} (namespace {{ $labels.namespace }}) has instances, but none is up."
          action: "See why: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/service_not_up"
      - alert: RollcallServiceFailing
        # With service_not_up, so that a service whose last instance comes and goes is reported too.
        expr: >
          max by (job, namespace, service) (service:rollcall_service_problem:max{code=~"service_failing|service_not_up"}) > 0
          and on (job, namespace, service) max_over_time(service:rollcall_service_problem:max{code="service_failing"}[5m])
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.service }} (namespace {{ $labels.namespace }}) has at least as many failing instances as are up."
          action: "See why: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/service_failing"
      - alert: RollcallServiceDegraded
        # With service_failing, so that the time does not start again whenever the service changes between the two.
        expr: >
          max by (job, namespace, service) (service:rollcall_service_problem:max{code=~"service_degraded|service_failing"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.service }} (namespace {{ $labels.namespace }}) has failing instances."
          action: "See why: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/service_degraded"
      - alert: RollcallLinkStopped
        expr: max by (job, service) (service:rollcall_service_problem:max{code="link_stopped"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The link {{ $labels.service }} has no running process, so its copies are not updated and will expire."
          action: "Start it again, or remove it: rollcall links remove {{ $labels.service }}"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/link_stopped"
      - alert: RollcallLinkStale
        expr: max by (job, service) (service:rollcall_service_problem:max{code="link_stale"}) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The link {{ $labels.service }} cannot read or write one of its sides, so its copies may be out of date."
          action: "See why: rollcall links status {{ $labels.service }}"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/link_stale"
      - alert: RollcallLinkIncomplete
        expr: max by (job, service) (service:rollcall_service_problem:max{code="link_incomplete"}) > 0
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "The link {{ $labels.service }} cannot copy everything as it is, so consumers on one side may miss something."
          action: "See why: rollcall links status {{ $labels.service }}"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/link_incomplete"
      - alert: RollcallExpiryHeld
        # The cluster's own trouble. Every rolling restart has the cause "member". After brief trouble, a hold ends
        # within two minutes.
        expr: max by (job, cause) (rollcall_expiry_held_seconds{job="rollcall", cause=~"outage|slow"}) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Expiry is held (cause: {{ $labels.cause }}) for another {{ $value | humanizeDuration }}, or longer if the trouble lasts. Five minutes after the trouble began, silent providers are removed."
          action: "See why Rollcall cannot hear them, and what to do: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/expiry_held"
      - alert: RollcallNamespaceHeld
        # Route it by its namespace. After a scale-down that leaves each service an instance, a hold usually ends sooner.
        expr: >
          max by (job, namespace) (label_replace(
          rollcall_namespace_held_seconds{job="rollcall", cause=~"silence|connections|probes"},
          "namespace", "$1", "exported_namespace", "(.+)")) > 0
        for: 2m
        labels: { severity: critical }
        annotations:
          summary: "Many providers in the namespace {{ $labels.namespace }} fell silent together. They stay listed for another {{ $value | humanizeDuration }}."
          action: "If they are dead: rollcall holds release SERVICE -n {{ $labels.namespace }}. If they still run: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/expiry_held"
      - alert: RollcallProvidersHeld
        # The same without a namespace to route by: the token does not cover all services.
        expr: >
          max by (job) (rollcall_expiry_held_seconds{job="rollcall", cause=~"silence|connections|probes"}) > 0
          unless on (job) rollcall_namespace_held_seconds{job="rollcall"}
        for: 2m
        labels: { severity: warning }
        annotations:
          summary: "Many providers fell silent together. They stay listed for another {{ $value | humanizeDuration }}."
          action: "See which, and what to do: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/expiry_held"
      - alert: RollcallMassExpiry
        expr: >
          max by (job) (rollcall_problems{job="rollcall", code="service_protected"}) > 0
          unless on (job) rollcall_expiry_held_seconds{job="rollcall", cause=~"outage|slow"} > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Many instances stopped renewing at once (services affected: {{ $value }}). The last ones stay listed for now."
          action: "See which, and what to do: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/service_protected"
      - alert: RollcallNoLeader
        # A member that is cut off knows no leader either, so all must say it.
        expr: max by (job) (rollcall_raft_has_leader{job="rollcall"}) == 0
        for: 15s
        labels: { severity: critical }
        annotations:
          summary: No member that Prometheus can scrape knows a leader, so nothing can be registered or changed there.
          action: "A majority of the voters must be up and reach each other. See which do: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/no_leader"
      - alert: RollcallOneFailureLeft
        expr: max by (job) (rollcall_problems{job="rollcall", code=~"one_failure_left|no_quorum"}) > 0
        for: 5m
        labels: { severity: critical }
        annotations:
          summary: One more failure stops all writes, if they have not stopped already.
          action: "See which members are down, cannot write or cannot connect to each other: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/one_failure_left"
      - alert: RollcallStateDiffers
        expr: max by (job) (rollcall_problems{job="rollcall", code="state_differs"}) > 0
        labels: { severity: critical }
        annotations:
          summary: Members hold different data after the same log entry.
          action: "See which member, and how to replace it: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/state_differs"
      - alert: RollcallTwoClusters
        expr: max by (job, about) (rollcall_problems{job="rollcall", about!="", code="two_clusters"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Two clusters have {{ $labels.about }} as their member, and neither gets the writes of the other."
          action: "See how to keep the right one: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/two_clusters"
      - alert: RollcallMemberCloned
        expr: max by (job, about) (rollcall_problems{job="rollcall", about!="", code="member_cloned"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Two processes claim to be {{ $labels.about }}."
          action: "See their addresses: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/member_cloned"
      - alert: RollcallPeerUnreachable
        expr: max by (job, about) (rollcall_problems{job="rollcall", about!="", code="peer_unreachable"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "A member cannot open a new connection to {{ $labels.about }}."
          action: "See which, and why: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/peer_unreachable"
      - alert: RollcallFileLost
        expr: max by (job, about) (rollcall_problems{job="rollcall", about!="", code="file_lost"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Something has deleted a file from the data folder of {{ $labels.about }}."
          action: "See which, and whether it was written anew: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/file_lost"
      - alert: RollcallStartFails
        expr: max by (job, about) (rollcall_problems{job="rollcall", about!="", code="start_fails"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.about }} runs, but could not start again."
          action: "See which file to correct: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/start_fails"
      - alert: RollcallMemberDown
        # If all scrapes fail, RollcallScrapeFails says so once.
        expr: up{job="rollcall"} == 0 and on (job) max by (job) (up{job="rollcall"}) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.instance }} does not respond, or refuses the scrape."
          action: "If its process has exited, restart it: it resumes from its data folder. If not, see the error on Prometheus' page /targets, and: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/member_down"
      - alert: RollcallMemberNotReady
        # Without a leader no member is ready, and RollcallNoLeader says so once.
        expr: >
          max by (job, about) (rollcall_problems{job="rollcall", about!="",
          code=~"no_leader|member_not_ready|member_cut_off|disk_failed|out_of_resources"}) > 0
          and on (job) max by (job) (rollcall_raft_has_leader{job="rollcall"}) == 1
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.about }} runs, but is cut off from the leader, cannot write to its disk, or has not joined."
          action: "See which of these, and what to do: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/member_not_ready"
      - alert: RollcallMemberSlow
        expr: >
          max by (job, about) (rollcall_problems{job="rollcall", about!="", code=~"member_slow|member_behind"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.about }} is short of CPU, or lags far behind the leader."
          action: "Its machine is short of CPU, or its disk or network is slow: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/member_slow"
      - alert: RollcallMemberRestarts
        expr: changes(process_start_time_seconds{job="rollcall"}[15m]) > 2
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.member }} has started {{ $value }} times in 15 minutes."
          action: The last lines of its log before each start say why it exited.
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/repeated-restarts"
      - alert: RollcallDiskSpaceLow
        expr: max by (job, about) (rollcall_problems{job="rollcall", about!="", code="disk_full"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "{{ $labels.about }} has too little free disk space, so registrations are rejected."
          action: Free some space there. Registrations then resume.
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/disk_full"
      - alert: RollcallMemoryFull
        expr: max by (job, about) (rollcall_problems{job="rollcall", about!="", code="memory_full"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "The memory of {{ $labels.about }} is full, so new instances and keys are rejected."
          action: "See who stores most: rollcall usage"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/memory_full"
      - alert: RollcallMemoryLow
        expr: max by (job, about) (rollcall_problems{job="rollcall", about!="", code="memory_low"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.about }} has filled 80 % of the memory that the registry may use."
          action: "See who stores most: rollcall usage"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/memory_low"
      - alert: RollcallKeysFull
        expr: max by (job) (rollcall_problems{job="rollcall", code="keys_full"}) > 0
        for: 1m
        labels: { severity: critical }
        annotations:
          summary: "Keys and configurations have reached their limit, so new ones are rejected."
          action: "See who stores most: rollcall usage"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/keys_full"
      - alert: RollcallKeysLow
        expr: max by (job) (rollcall_problems{job="rollcall", code="keys_low"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "Keys and configurations have reached 80 % of their limit."
          action: "See who stores most: rollcall usage"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/keys_low"
      - alert: RollcallQuotaFillsUp
        expr: max by (job) (rollcall_problems{job="rollcall", code=~"quota_low|quota_full"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A team has used 80 % of its quota, or all of it."
          action: "See which: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/quota_low"
      - alert: RollcallTokenExpires
        expr: max by (job) (rollcall_problems{job="rollcall", code="token_expires"}) > 0
        for: 1m
        labels: { severity: warning }
        annotations:
          summary: "A stored token expires soon, or has expired."
          action: "See which: rollcall tokens list"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/token_expires"
      - alert: RollcallCredentialEnds
        # The first metric has names, and needs a token that may read the cluster.
        expr: >-
          max by (job, token, reason, address) (rollcall_ending_credential_in_use{job="rollcall"})
          or on (job) max by (job) (rollcall_problems{job="rollcall", code="credential_ends"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "A client still uses a secret or certificate that is about to end{{ if $labels.token }}: the token {{ $labels.token }} at {{ $labels.address }}{{ end }}."
          action: "See all such clients: rollcall doctor. Give them the new secret or certificate."
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/credential_ends"
      - alert: RollcallPeerSecretEnds
        expr: max by (job, about) (rollcall_problems{job="rollcall", about!="", code="peer_secret_ends"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.about }} has not shown the new peer secret yet."
          action: Make the new secret the first line of its --peer-secret-file.
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/peer_secret_ends"
      - alert: RollcallDiskSlow
        expr: max by (job, about) (rollcall_problems{job="rollcall", about!="", code="disk_slow"}) > 0
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "The disk of {{ $labels.about }} takes more than half a second for a write."
          action: See what else uses this disk.
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/disk_slow"
      - alert: RollcallCertificateExpires
        expr: max by (job, about) (rollcall_problems{job="rollcall", about!="", code="certificate_expires"}) > 0
        for: 1h
        labels: { severity: warning }
        annotations:
          summary: "A certificate of {{ $labels.about }} expires soon, has expired, or comes from the previous CA."
          action: "See which, and when: rollcall doctor. Put a new one in its place. The member reads it without a restart."
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/certificate_expires"
      - alert: RollcallBackupOverdue
        expr: max by (job, about) (rollcall_problems{job="rollcall", about!="", code="backup_overdue"}) > 0
        for: 15m
        labels: { severity: warning }
        annotations:
          summary: "The scheduled backups of {{ $labels.about }} fail, or the newest is older than two intervals."
          action: "See why: rollcall doctor"
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/backup_overdue"
      - alert: RollcallOverloaded
        expr: sum by (job, member) (rate(rollcall_http_rejected_total{job="rollcall"}[5m])) > 1
        for: 5m
        labels: { severity: warning }
        annotations:
          summary: "{{ $labels.member }} rejects {{ $value | humanize }} requests a second because of overload."
          action: Spread the clients over all members, or replace polling with watches.
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/overload"
      - alert: RollcallLeaderUnstable
        expr: max by (job) (increase(rollcall_raft_leader_changes_total{job="rollcall"}[15m])) > 4
        labels: { severity: warning }
        annotations:
          summary: 'The leader has changed {{ printf "%.0f" $value }} times in 15 minutes.'
          action: The console's Cluster page shows the reason for each election.
          runbook_url: "{{ $externalLabels.console_url }}/#/manual/troubleshooting/frequent-elections"
