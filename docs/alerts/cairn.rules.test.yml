# promtool test rules cairn.rules.test.yml
rule_files: [cairn.rules.yml]
evaluation_interval: 30s
tests:
  - name: a healthy cluster is silent
    interval: 30s
    input_series:
      - {series: 'up{job="cairn",instance="n1"}', values: '1x400'}
      - {series: 'cairn_ready{job="cairn",instance="n1"}', values: '1x400'}
      - {series: 'cairn_draining{job="cairn",instance="n1"}', values: '0x400'}
      - {series: 'cairn_has_leader{job="cairn",instance="n1",partition="0"}', values: '1x400'}
      - {series: 'cairn_failures_tolerated{job="cairn",instance="n1",partition="0"}', values: '1x400'}
      - {series: 'cairn_replicas_missing{job="cairn",instance="n1",partition="0"}', values: '0x400'}
      - {series: 'cairn_disk_full{job="cairn",instance="n1"}', values: '0x400'}
      - {series: 'cairn_wal_fenced{job="cairn",instance="n1"}', values: '0x400'}
      - {series: 'cairn_engine_failed{job="cairn",instance="n1"}', values: '0x400'}
      - {series: 'cairn_clock_offset_seconds{job="cairn",instance="n1"}', values: '0.01x400'}
      - {series: 'cairn_leader_changes_total{job="cairn",instance="n1"}', values: '1x400'}
    alert_rule_test:
      - {alertname: CairnNoLeader, eval_time: 2h}
      - {alertname: CairnNoFailureTolerated, eval_time: 2h}
      - {alertname: CairnDiskFull, eval_time: 2h}
      - {alertname: CairnDiskFailed, eval_time: 2h}
      - {alertname: CairnNotReady, eval_time: 2h}
      - {alertname: CairnClockOff, eval_time: 2h}
      - {alertname: CairnLeadersChangeOften, eval_time: 2h}

  - name: transactions come and go; then one stays undecided
    interval: 30s
    input_series:
      - {series: 'cairn_problems{job="cairn",instance="n1",topic="transactions"}', values: '0x20 1x20'}
    alert_rule_test:
      - {alertname: CairnTransactionUndecided, eval_time: 10m}
      - alertname: CairnTransactionUndecided
        eval_time: 15m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, instance: n1}
            exp_annotations: {summary: "An undecided transaction keeps keys locked at n1"}

  - name: one node sees no leader, another does; then nobody does
    interval: 30s
    input_series:
      - {series: 'cairn_has_leader{job="cairn",instance="n1",partition="3"}', values: '0x20'}
      - {series: 'cairn_has_leader{job="cairn",instance="n2",partition="3"}', values: '1x10 0x10'}
    alert_rule_test:
      - {alertname: CairnNoLeader, eval_time: 4m}
      - alertname: CairnNoLeader
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: page, job: cairn, partition: "3"}
            exp_annotations: {summary: "Partition 3 has no leader: writes there fail"}

  - name: two of three pages, but a single node that was never more does not
    interval: 30s
    input_series:
      - {series: 'cairn_failures_tolerated{job="cairn",instance="n1",partition="0"}', values: '0x20'}
      - {series: 'cairn_replicas_missing{job="cairn",instance="n1",partition="0"}', values: '1x20'}
      - {series: 'cairn_failures_tolerated{job="alone",instance="m1",partition="0"}', values: '0x20'}
      - {series: 'cairn_replicas_missing{job="alone",instance="m1",partition="0"}', values: '0x20'}
    alert_rule_test:
      - alertname: CairnNoFailureTolerated
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: page, job: cairn, partition: "0"}
            exp_annotations: {summary: "One more failure stops writes in partition 0"}

  - name: a room that users share
    interval: 30s
    input_series:
      - {series: 'cairn_holdings_used_ratio{job="cairn",instance="n1",kind="leases"}', values: '0.85x20'}
      - {series: 'cairn_holdings_used_ratio{job="cairn",instance="n1",kind="locks"}', values: '0.5x20'}
    alert_rule_test:
      - alertname: CairnRoomNearlyFull
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, kind: leases}
            exp_annotations: {summary: "The capacity for leases is nearly used up: kvctl status --users shows who holds it"}

  - name: disks
    interval: 30s
    input_series:
      - {series: 'cairn_disk_full{job="cairn",instance="n1"}', values: '1x200'}
      - {series: 'cairn_wal_fenced{job="cairn",instance="n2"}', values: '1x200'}
      - {series: 'cairn_engine_failed{job="cairn",instance="n2"}', values: '0x200'}
      - {series: 'cairn_disk_free_bytes{job="cairn",instance="n1"}', values: '10x200'}
      - {series: 'cairn_disk_total_bytes{job="cairn",instance="n1"}', values: '100x200'}
    alert_rule_test:
      - alertname: CairnDiskFull
        eval_time: 3m
        exp_alerts:
          - exp_labels: {severity: page, job: cairn, instance: n1}
            exp_annotations: {summary: "n1 refuses writes: its disk is full"}
      - alertname: CairnDiskFailed
        eval_time: 1m
        exp_alerts:
          - exp_labels: {severity: page, job: cairn, instance: n2}
            exp_annotations: {summary: "n2 has taken itself out of service: its disk failed"}
      - alertname: CairnDiskFillsUp
        eval_time: 40m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, instance: n1}
            exp_annotations: {summary: "The disk of n1 is nearly full, or will be within four days"}

  - name: a drained node is not ready on purpose
    interval: 30s
    input_series:
      - {series: 'cairn_ready{job="cairn",instance="n1"}', values: '0x400'}
      - {series: 'cairn_draining{job="cairn",instance="n1"}', values: '1x400'}
      - {series: 'cairn_ready{job="cairn",instance="n2"}', values: '0x400'}
      - {series: 'cairn_draining{job="cairn",instance="n2"}', values: '0x400'}
    alert_rule_test:
      - alertname: CairnNotReady
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, instance: n2}
            exp_annotations: {summary: "n2 is not ready; /readyz says why"}
      - {alertname: CairnDrainedForLong, eval_time: 1h}
      - alertname: CairnDrainedForLong
        eval_time: 3h
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, instance: n1}
            exp_annotations: {summary: "n1 is still drained: kvctl drain ID --undo"}

  - name: a disk hangs
    interval: 30s
    input_series:
      - {series: 'cairn_stalled{job="cairn",instance="n1",part="tables"}', values: '0x4 1x10'}
    alert_rule_test:
      - {alertname: CairnStalled, eval_time: 3m}
      - alertname: CairnStalled
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, instance: n1, part: tables}
            exp_annotations: {summary: "n1 has work and does not advance (tables): check its disk"}

  - name: the rest
    interval: 30s
    input_series:
      - {series: 'up{job="cairn",instance="n3"}', values: '0x400'}
      - {series: 'cairn_state_quarantined{job="cairn",instance="n1"}', values: '1x400'}
      - {series: 'cairn_state_divergence{job="cairn",instance="n1"}', values: '0x400'}
      - {series: 'cairn_clock_offset_seconds{job="cairn",instance="n1"}', values: '-3x400'}
      - {series: 'cairn_problems{job="cairn",instance="n1",topic="clock"}', values: '1x400'}
      - {series: 'cairn_problems{job="cairn",instance="n1",topic="lag"}', values: '1x400'}
      - {series: 'cairn_problems{job="cairn",instance="n1",topic="node"}', values: '1x400'}
      - {series: 'cairn_warnings{job="cairn",instance="n1",urgent="false"}', values: '1x400'}
      - {series: 'cairn_wal_sync_duration_seconds_bucket{job="cairn",instance="n1",le="0.1"}', values: '0x400'}
      - {series: 'cairn_wal_sync_duration_seconds_bucket{job="cairn",instance="n1",le="0.5"}', values: '0+100x400'}
      - {series: 'cairn_wal_sync_duration_seconds_bucket{job="cairn",instance="n1",le="+Inf"}', values: '0+100x400'}
      - {series: 'cairn_leader_changes_total{job="cairn",instance="n1"}', values: '0+1x400'}
      - {series: 'cairn_has_leader{job="cairn",instance="n1",partition="0"}', values: '1x400'}
      - {series: 'process_open_fds{job="cairn",instance="n1"}', values: '900x400'}
      - {series: 'process_max_fds{job="cairn",instance="n1"}', values: '1024x400'}
    alert_rule_test:
      - alertname: CairnNodeDown
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, instance: n3}
            exp_annotations: {summary: "n3 cannot be scraped"}
      - alertname: CairnStateDiverged
        eval_time: 5m
        exp_alerts:
          - exp_labels: {severity: page, job: cairn, instance: n1}
            exp_annotations: {summary: "n1 knows of a replica whose data differ from the others'"}
      - alertname: CairnClockOff
        eval_time: 10m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, instance: n1}
            exp_annotations: {summary: "The clock of n1 is off by 3 s"}
      - alertname: CairnReplicaBehind
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, instance: n1, topic: lag}
            exp_annotations: {summary: "A follower of n1 is behind: kvctl status names it"}
      - alertname: CairnNeedsAttention
        eval_time: 20m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, topic: node}
            exp_annotations: {summary: "kvctl status shows a problem of the topic node"}
      - alertname: CairnNodeWarns
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, instance: n1, urgent: "false"}
            exp_annotations: {summary: "n1 has a warning, such as a failed reload: see kvctl status"}
      - alertname: CairnSlowDisk
        eval_time: 1h
        exp_alerts:
          - exp_labels: {severity: ticket, instance: n1}
            exp_annotations: {summary: "Syncs on n1 take 0.496 s: each write waits for them"}
      - alertname: CairnLeadersChangeOften
        eval_time: 1h
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, instance: n1}
            exp_annotations: {summary: "Leaders change often: look for slow disks, a busy machine or a bad link"}
      - alertname: CairnFilesRunOut
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, instance: n1}
            exp_annotations: {summary: "n1 has nearly as many files open as it may"}

  - name: one node is left, and then none
    interval: 1m
    input_series:
      - {series: 'up{job="cairn",instance="n1"}', values: '0x20'}
      - {series: 'up{job="cairn",instance="n2"}', values: '1x9 0x10'}
    alert_rule_test:
      - {alertname: CairnClusterDown, eval_time: 9m}
      - alertname: CairnClusterDown
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: page, job: cairn}
            exp_annotations: {summary: "No node can be scraped: the cluster is down, or nobody watches it"}

  - name: service discovery loses all nodes
    interval: 1m
    input_series:
      - {series: 'up{job="cairn",instance="n1"}', values: '1x4 stale'}
    alert_rule_test:
      - {alertname: CairnClusterDown, eval_time: 4m}
      - alertname: CairnClusterDown
        eval_time: 8m
        exp_alerts:
          - exp_labels: {severity: page, job: cairn}
            exp_annotations: {summary: "No node can be scraped: the cluster is down, or nobody watches it"}

  - name: probes and quotas are no failures, and a fifth of the requests is
    interval: 1m
    input_series:
      - {series: 'http_requests_total{job="cairn",instance="n1",endpoint="/readyz",status="503"}', values: '0+600x60'}
      - {series: 'http_requests_total{job="cairn",instance="n1",endpoint="/leaderz",status="503"}', values: '0+600x60'}
      - {series: 'http_requests_total{job="cairn",instance="n1",endpoint="/v1/kv/{key}",status="507"}', values: '0+60x60'}
      - {series: 'http_requests_total{job="cairn",instance="n1",endpoint="/v1/kv/{key}",status="200"}', values: '0+180x60'}
      - {series: 'http_requests_total{job="cairn",instance="n1",endpoint="/v1/kv/{key}",status="503"}', values: '0x29 60+60x30'}
    alert_rule_test:
      - {alertname: CairnRequestsFail, eval_time: 29m}
      - {alertname: CairnRequestsFail, eval_time: 35m}
      - alertname: CairnRequestsFail
        eval_time: 50m
        exp_alerts:
          - exp_labels: {severity: page, job: cairn}
            exp_annotations: {summary: "20% of the HTTP requests fail"}

  - name: an embedded node loses its majority
    interval: 1m
    input_series:
      - {series: 'cairn_calls_total{job="cairn",instance="n1",kind="put",outcome="revision_mismatch"}', values: '0+60x60'}
      - {series: 'cairn_calls_total{job="cairn",instance="n1",kind="get",outcome="ok"}', values: '0+180x60'}
      - {series: 'cairn_calls_total{job="cairn",instance="n1",kind="put",outcome="no_leader"}', values: '0x29 60+60x30'}
    alert_rule_test:
      - {alertname: CairnCallsFail, eval_time: 29m}
      - alertname: CairnCallsFail
        eval_time: 50m
        exp_alerts:
          - exp_labels: {severity: page, job: cairn, instance: n1}
            exp_annotations: {summary: "20% of the embedded calls on n1 fail"}

  - name: the audit log fails for a while
    interval: 1m
    input_series:
      - {series: 'cairn_audit_failing{job="cairn",instance="n1"}', values: '0x9 1x9 0x100'}
      - {series: 'cairn_audit_lost_total{job="cairn",instance="n1"}', values: '0x14 7x105'}
      - {series: 'cairn_audit_refused_total{job="cairn",instance="n1"}', values: '0x120'}
    alert_rule_test:
      - {alertname: CairnAuditLogFailing, eval_time: 9m}
      - {alertname: CairnAuditLogIncomplete, eval_time: 9m}
      - alertname: CairnAuditLogFailing
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: page, job: cairn, instance: n1}
            exp_annotations: {summary: "n1 cannot write its audit log"}
      - alertname: CairnAuditLogIncomplete
        eval_time: 30m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, instance: n1}
            exp_annotations: {summary: "n1 has lost audit lines, or refused requests that it could not record"}
      - {alertname: CairnAuditLogIncomplete, eval_time: 100m}

  - name: a year is left, then some days, then an hour
    interval: 1m
    input_series:
      - {series: 'cairn_tls_certificate_seconds_left{job="cairn",instance="n1",door="peer"}', values: '31536000x90'}
      - {series: 'cairn_tls_certificate_seconds_left{job="cairn",instance="n1",door="client"}', values: '31536000x29 864000x29 3600x30'}
      - {series: 'cairn_tls_revocation_list_expiry_seconds{job="cairn",instance="n1",door="client"}', values: '31536000x29 172800x29 3600x30'}
      - {series: 'cairn_auth_admin_token_expiry_seconds{job="cairn",instance="n1"}', values: '31536000x29 864000x60'}
      - {series: 'cairn_auth_admin_token_expiry_seconds{job="cairn",instance="n2"}', values: '31536000x29 864000x60'}
      - {series: 'cairn_tls_reload_failing{job="cairn",instance="n1",door="client"}', values: '0x29 1x60'}
    alert_rule_test:
      - {alertname: CairnCertificateExpiresSoon, eval_time: 29m}
      - {alertname: CairnRevocationListExpiresSoon, eval_time: 29m}
      - {alertname: CairnAdminTokenExpiresSoon, eval_time: 29m}
      - {alertname: CairnTlsFilesUnusable, eval_time: 29m}
      - {alertname: CairnCertificateAboutToExpire, eval_time: 55m}
      - {alertname: CairnRevocationListAboutToExpire, eval_time: 55m}
      - alertname: CairnCertificateExpiresSoon
        eval_time: 55m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, instance: n1}
            exp_annotations: {summary: "A certificate or CA of n1 has less than 21 days left"}
      - alertname: CairnRevocationListExpiresSoon
        eval_time: 55m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, instance: n1}
            exp_annotations: {summary: "A revocation list of n1 has less than 3 days left"}
      - alertname: CairnAdminTokenExpiresSoon
        eval_time: 55m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn}
            exp_annotations: {summary: "The last token of an administrator has less than 21 days left"}
      - alertname: CairnTlsFilesUnusable
        eval_time: 55m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, instance: n1}
            exp_annotations: {summary: "n1 cannot use its new TLS files, and may not start with them"}
      - alertname: CairnCertificateAboutToExpire
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: page, job: cairn, instance: n1}
            exp_annotations: {summary: "A certificate or CA of n1 has less than 3 days left"}
      - alertname: CairnRevocationListAboutToExpire
        eval_time: 70m
        exp_alerts:
          - exp_labels: {severity: page, job: cairn, instance: n1}
            exp_annotations: {summary: "A revocation list of n1 has less than 12 hours left"}

  # Hourly backups stop. One node has not heard of the last one.
  - interval: 1m
    input_series:
      - {series: 'cairn_backup_age_seconds{job="cairn",instance="n1"}', values: "0+60x140"}
      - {series: 'cairn_backup_age_seconds{job="cairn",instance="n2"}', values: "9000+60x140"}
      - {series: 'cairn_backup_interval_seconds{job="cairn",instance="n2"}', values: "3600x140"}
    alert_rule_test:
      - {alertname: CairnBackupOverdue, eval_time: 120m}
      - alertname: CairnBackupOverdue
        eval_time: 130m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn}
            exp_annotations: {summary: "The last good backup is older than two intervals of its schedule"}

  - name: change files are no longer shipped after ten minutes
    interval: 1m
    input_series:
      - {series: 'cairn_backup_lag_seconds{job="cairn",instance="n1"}', values: "9x10 60+60x10"}
      - {series: 'cairn_backup_lag_seconds{job="cairn",instance="n2"}', values: "0x21"}
      - {series: 'cairn_backup_changes_interval_seconds{job="cairn",instance="n1"}', values: "10x21"}
    alert_rule_test:
      - {alertname: CairnBackupLags, eval_time: 10m}
      - alertname: CairnBackupLags
        eval_time: 16m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn}
            exp_annotations: {summary: "The continuous backup has not shipped the writes of the last minutes"}

  - name: many keys expire at once; later expiry stays behind
    interval: 1m
    input_series:
      - {series: 'cairn_lease_expiry_lag_seconds{job="cairn",instance="n1"}', values: '0 20 40 0x10 9x10'}
    alert_rule_test:
      - {alertname: CairnExpiryLate, eval_time: 2m}
      - alertname: CairnExpiryLate
        eval_time: 22m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, instance: n1}
            exp_annotations: {summary: "Keys or leases at n1 expire 9 s late"}

  - name: a short load waits for compactions; then a long one does
    interval: 1m
    input_series:
      - {series: 'cairn_merge_writes_delayed_total{job="cairn",instance="n1"}', values: '0+600x5 3000x24 3000+600x30'}
    alert_rule_test:
      - {alertname: CairnMergesBehind, eval_time: 20m}
      - alertname: CairnMergesBehind
        eval_time: 55m
        exp_alerts:
          - exp_labels: {severity: ticket, job: cairn, instance: n1}
            exp_annotations: {summary: "Writes at n1 wait for compactions: kvctl status names the node"}
