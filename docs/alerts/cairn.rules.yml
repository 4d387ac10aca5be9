# Prometheus alerts for a Cairn cluster. severity "page": somebody gets up, and runbook.md has a
# section of the alert's name; "ticket": somebody looks within a day.
#
# They expect the nodes as one job: scrape_configs: [{job_name: cairn, static_configs: [...]}]
# It must be scraped at least once a minute. If your certificates or revocation lists are renewed
# more often than monthly, shorten the times of the rules on expiry.
groups:
  - name: cairn
    rules:
      # The rules below read the nodes' own metrics, and are silent when there are none.
      - alert: CairnClusterDown
        expr: max by (job) (up{job="cairn"}) == 0 or absent(up{job="cairn"})
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "No node can be scraped: the cluster is down, or nobody watches it"
      - alert: CairnNoLeader
        expr: max by (job, partition) (cairn_has_leader) == 0
        for: 30s
        labels: {severity: page}
        annotations:
          summary: "Partition {{ $labels.partition }} has no leader: writes there fail"
      - alert: CairnNoFailureTolerated
        expr: >
          (min by (job, partition) (cairn_failures_tolerated) < 1)
          and (max by (job, partition) (cairn_replicas_missing) > 0)
        for: 2m
        labels: {severity: page}
        annotations:
          summary: "One more failure stops writes in partition {{ $labels.partition }}"
      - alert: CairnDiskFull
        expr: cairn_disk_full == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} refuses writes: its disk is full"
      - alert: CairnDiskFailed
        expr: cairn_wal_fenced == 1 or cairn_engine_failed == 1
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} has taken itself out of service: its disk failed"
      - alert: CairnStateDiverged
        expr: cairn_state_quarantined > 0 or cairn_state_divergence > 0
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} knows of a replica whose data differ from the others'"
      # A probe's 503 is no failed request, and a 507 is a quota or has an alert of its own.
      - alert: CairnRequestsFail
        expr: >
          sum by (job) (rate(http_requests_total{job="cairn", status=~"50[0-4]",
            endpoint!~"/(readyz|leaderz|livez|health|metrics)"}[5m]))
          / sum by (job) (rate(http_requests_total{job="cairn",
            endpoint!~"/(readyz|leaderz|livez|health|metrics)"}[5m])) > 0.05
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the HTTP requests fail"
      # These are the calls of a program that embeds the node. A failed condition is no failure.
      - alert: CairnCallsFail
        expr: >
          sum by (job, instance) (rate(cairn_calls_total{job="cairn",
            outcome=~"no_leader|timeout|outcome_unknown|shutting_down|fenced|io|corrupt|internal"}[5m]))
          / sum by (job, instance) (rate(cairn_calls_total{job="cairn"}[5m])) > 0.05
        for: 10m
        labels: {severity: page}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the embedded calls on {{ $labels.instance }} fail"
      - alert: CairnAuditLogFailing
        expr: cairn_audit_failing == 1
        for: 1m
        labels: {severity: page}
        annotations:
          summary: "{{ $labels.instance }} cannot write its audit log"
      - alert: CairnCertificateAboutToExpire
        expr: min by (job, instance) (cairn_tls_certificate_seconds_left) < 3 * 86400
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "A certificate or CA of {{ $labels.instance }} has less than 3 days left"
      - alert: CairnRevocationListAboutToExpire
        expr: min by (job, instance) (cairn_tls_revocation_list_expiry_seconds) < 12 * 3600
        for: 5m
        labels: {severity: page}
        annotations:
          summary: "A revocation list of {{ $labels.instance }} has less than 12 hours left"

      - alert: CairnNodeDown
        expr: up{job="cairn"} == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot be scraped"
      - alert: CairnNotReady
        expr: cairn_ready == 0 and cairn_draining == 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is not ready; /readyz says why"
      - alert: CairnStalled
        expr: cairn_stalled == 1
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has work and does not advance ({{ $labels.part }}): check its disk"
      # Problems of the other topics have alerts of their own.
      - alert: CairnNeedsAttention
        expr: max by (job, topic) (cairn_problems{topic=~"node|warning|placement"}) > 0
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "kvctl status shows a problem of the topic {{ $labels.topic }}"
      - alert: CairnNodeWarns
        expr: cairn_warnings{urgent="false"} > 0
        for: 1h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has a warning, such as a failed reload: see kvctl status"
      - alert: CairnDrainedForLong
        expr: cairn_draining == 1
        for: 2h
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} is still drained: kvctl drain ID --undo"
      - alert: CairnDiskFillsUp
        expr: >
          cairn_disk_free_bytes / cairn_disk_total_bytes < 0.15
          or predict_linear(cairn_disk_free_bytes[6h], 4 * 86400) < 0
        for: 30m
        labels: {severity: ticket}
        annotations:
          summary: "The disk of {{ $labels.instance }} is nearly full, or will be within four days"
      - alert: CairnRoomNearlyFull
        expr: max by (job, kind) (cairn_holdings_used_ratio) >= 0.8
        for: 1m
        labels: {severity: ticket}
        annotations:
          summary: "The capacity for {{ $labels.kind }} is nearly used up: kvctl status --users shows who holds it"
      - alert: CairnClockOff
        expr: abs(cairn_clock_offset_seconds) and on (job, instance) cairn_problems{topic="clock"} > 0
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The clock of {{ $labels.instance }} is off by {{ $value }} s"
      - alert: CairnReplicaBehind
        expr: cairn_problems{topic="lag"} > 0
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "A follower of {{ $labels.instance }} is behind: kvctl status names it"
      - alert: CairnSlowDisk
        expr: >
          histogram_quantile(0.99,
            sum by (instance, le) (rate(cairn_wal_sync_duration_seconds_bucket[5m]))) > 0.1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Syncs on {{ $labels.instance }} take {{ $value }} s: each write waits for them"
      - alert: CairnMergesBehind
        expr: rate(cairn_merge_writes_delayed_total[5m]) > 1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Writes at {{ $labels.instance }} wait for compactions: kvctl status names the node"
      - alert: CairnExpiryLate
        expr: cairn_lease_expiry_lag_seconds > 2
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "Keys or leases at {{ $labels.instance }} expire {{ $value }} s late"
      - alert: CairnLeadersChangeOften
        expr: increase(cairn_leader_changes_total[15m]) / count without (partition) (cairn_has_leader) > 5
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "Leaders change often: look for slow disks, a busy machine or a bad link"
      - alert: CairnFilesRunOut
        expr: process_open_fds{job="cairn"} / process_max_fds{job="cairn"} > 0.8
        for: 10m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has nearly as many files open as it may"
      - alert: CairnTransactionUndecided
        expr: max by (job, instance) (cairn_problems{topic="transactions"}) > 0
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "An undecided transaction keeps keys locked at {{ $labels.instance }}"
      - alert: CairnCertificateExpiresSoon
        expr: min by (job, instance) (cairn_tls_certificate_seconds_left) < 21 * 86400
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "A certificate or CA of {{ $labels.instance }} has less than 21 days left"
      - alert: CairnRevocationListExpiresSoon
        expr: min by (job, instance) (cairn_tls_revocation_list_expiry_seconds) < 3 * 86400
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "A revocation list of {{ $labels.instance }} has less than 3 days left"
      - alert: CairnAdminTokenExpiresSoon
        expr: min by (job) (cairn_auth_admin_token_expiry_seconds) < 21 * 86400
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "The last token of an administrator has less than 21 days left"
      - alert: CairnTlsFilesUnusable
        expr: max by (job, instance) (cairn_tls_reload_failing) == 1
        for: 15m
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} cannot use its new TLS files, and may not start with them"
      - alert: CairnBackupOverdue
        expr: min by (job) (cairn_backup_age_seconds) > 2 * min by (job) (cairn_backup_interval_seconds) + 60
        for: 5m
        labels: {severity: ticket}
        annotations:
          summary: "The last good backup is older than two intervals of its schedule"
      - alert: CairnBackupLags
        expr: max by (job) (cairn_backup_lag_seconds) > 3 * max by (job) (cairn_backup_changes_interval_seconds) + 60
        for: 2m
        labels: {severity: ticket}
        annotations:
          summary: "The continuous backup has not shipped the writes of the last minutes"
      - alert: CairnAuditLogIncomplete
        expr: increase(cairn_audit_lost_total[1h]) > 0 or increase(cairn_audit_refused_total[1h]) > 0
        labels: {severity: ticket}
        annotations:
          summary: "{{ $labels.instance }} has lost audit lines, or refused requests that it could not record"
