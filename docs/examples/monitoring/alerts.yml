# Alerts for Prometheus: name this file in `rule_files` of prometheus.yml. Each one links to what it means and what to do.
# `ttorch alert`, on any member, prints the command that ends what is wrong.
groups:
  - name: ttorch
    rules:
      - alert: TtorchNoPrimary
        expr: max by (scope) (ttorch_primary) == 0
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "Clients cannot write to {{ $labels.scope }}"
          command: "ttorch alert"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#no-primary
      - alert: TtorchDegraded
        expr: max by (scope) (ttorch_degraded) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "No standby of {{ $labels.scope }} confirms commits, so there is no automatic failover"
          command: "ttorch alert"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#degraded
      - alert: TtorchNoTakeover
        expr: >-
          max by (scope) (ttorch_takeover_possible) == 0
          and on (scope) max by (scope) (ttorch_primary) == 1
          and on (scope) count by (scope) (count by (scope, member) (ttorch_member_heard)) > 1
          unless on (scope) min by (scope) (min by (scope, member) (ttorch_member_heard and on (scope, name) ttorch_fresh == 1)) == 0
          unless on (scope) max by (scope) (ttorch_member_maintenance) == 1
          unless on (scope) max by (scope) (patroni_is_paused) == 1
          unless on (scope) max by (scope) (ttorch_degraded) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "If the primary of {{ $labels.scope }} fails, no member takes over"
          command: "ttorch alert"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#no-takeover
      - alert: TtorchMemberSilent
        expr: >-
          min by (scope, member) (ttorch_member_heard and on (scope, name) ttorch_fresh == 1) == 0
          unless on (scope, member) max by (scope, member) (ttorch_member_maintenance) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.member }} of {{ $labels.scope }} does not answer"
          command: "systemctl start ttorchd@ttorch"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#member-silent
      - alert: TtorchReplicationLag
        expr: >-
          max by (scope, member) (ttorch_member_lag_seconds) > 5
          unless on (scope, member) max by (scope, member) (ttorch_member_maintenance) == 1
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} is {{ $value | humanizeDuration }} behind the primary"
          command: "ttorch alert"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#replication-lag
      - alert: TtorchReplicationLagHigh
        expr: >-
          max by (scope, member) (ttorch_member_lag_seconds) > 30
          unless on (scope, member) max by (scope, member) (ttorch_member_maintenance) == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "{{ $labels.member }} is {{ $value | humanizeDuration }} behind the primary"
          command: "ttorch alert"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#replication-lag
      - alert: TtorchSlowResponse
        expr: >-
          avg_over_time(ttorch_postgres_response_seconds[1m]) > 0.1
          unless on (scope, name) ttorch_maintenance == 1
        for: 30s
        labels: {severity: warning}
        annotations:
          summary: "The PostgreSQL of {{ $labels.name }} takes {{ $value | humanizeDuration }} to answer a simple query"
          command: "ttorch alert"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#slow-response
      - alert: TtorchSlowResponseHigh
        expr: >-
          avg_over_time(ttorch_postgres_response_seconds[1m]) > 0.5
          unless on (scope, name) ttorch_maintenance == 1
        for: 30s
        labels: {severity: critical}
        annotations:
          summary: "The PostgreSQL of {{ $labels.name }} takes {{ $value | humanizeDuration }} to answer a simple query"
          command: "ttorch alert"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#slow-response
      - alert: TtorchCommitsWait
        expr: ttorch_commits_waiting_seconds > 5
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "Commits on {{ $labels.name }} have waited for standbys for {{ $value | humanizeDuration }}"
          command: "ttorch alert"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#commits-wait
      - alert: TtorchLoginsRefused
        expr: >-
          ttorch_refused_logins > 0
          unless on (scope, name) ttorch_maintenance == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "Logins that {{ $labels.name }} rejected in the last minute: {{ $value }}"
          command: "ttorch alert"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#logins-refused
      - alert: TtorchLoginsRefusedOften
        expr: >-
          ttorch_refused_logins >= 60
          unless on (scope, name) ttorch_maintenance == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "Logins that {{ $labels.name }} rejected in the last minute: {{ $value }}"
          command: "ttorch alert"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#logins-refused
      - alert: TtorchErrorRate
        expr: >-
          ttorch_failed_statements / clamp_min(ttorch_recent_transactions, 1) > 0.01 and ttorch_failed_statements >= 10
          unless on (scope, name) ttorch_maintenance == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the transactions on {{ $labels.name }} fail"
          command: "ttorch alert"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#error-rate
      - alert: TtorchErrorRateHigh
        expr: >-
          ttorch_failed_statements / clamp_min(ttorch_recent_transactions, 1) > 0.05 and ttorch_failed_statements >= 10
          unless on (scope, name) ttorch_maintenance == 1
        for: 1m
        labels: {severity: critical}
        annotations:
          summary: "{{ $value | humanizePercentage }} of the transactions on {{ $labels.name }} fail"
          command: "ttorch alert"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#error-rate
      - alert: TtorchSessionsNearlyUsedUp
        expr: >-
          ttorch_sessions / (ttorch_sessions_max > 0) > 0.9
          unless on (scope, name) ttorch_maintenance == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.name }} has {{ $value | humanizePercentage }} of its connections in use"
          command: "ttorch config set max_connections=400 && ttorch restart --pending"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#sessions
      - alert: TtorchSlotHoldsWal
        expr: >-
          ttorch_slot_wal_bytes{slot!~"ttorch_.*"} / on (scope, name) group_left () (ttorch_slot_wal_limit_bytes > 0) > 0.5
          unless on (scope, name) ttorch_maintenance == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The slot {{ $labels.slot }} of {{ $labels.name }} retains {{ $value | humanizePercentage }} of the WAL that postgresql.slot_keep allows"
          command: "ttorch slot drop {{ $labels.slot }}"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#slot
      - alert: TtorchSubscriberMissesRows
        expr: >-
          max by (scope, member) (ttorch_member_problem{kind="slot_gap"}) == 1
        labels: {severity: critical}
        annotations:
          summary: "A subscriber of {{ $labels.member }} can have missed rows"
          command: "ttorch slot list"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#slot
      - alert: TtorchDiskNearlyFull
        expr: >-
          ttorch_disk_left_bytes / (ttorch_disk_size_bytes > 0) < 0.1
          unless on (scope, name) ttorch_maintenance == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The fullest disk of {{ $labels.name }} has {{ $value | humanizePercentage }} free space"
          command: "ttorch alert"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#disk
      - alert: TtorchDiskFullSoon
        expr: >-
          ttorch_disk_left_seconds >= 0 and ttorch_disk_left_seconds < 3 * 86400
          unless on (scope, name) ttorch_maintenance == 1
        for: 15m
        labels: {severity: warning}
        annotations:
          summary: "The fullest disk of {{ $labels.name }} is full in {{ $value | humanizeDuration }} at the current rate"
          command: "ttorch alert"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#disk
      - alert: TtorchDiskFull
        expr: >-
          ttorch_disk_full == 1
          unless on (scope, name) ttorch_maintenance == 1
        for: 10s
        labels: {severity: critical}
        annotations:
          summary: "The disk of {{ $labels.name }} is full"
          command: "ttorch alert"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#disk
      - alert: TtorchBackup
        expr: >-
          max by (scope, member, kind) (ttorch_member_problem{kind=~"backup|restore_test|archive|archive_bypassed|archive_gap|archive_off"}) == 1
          unless on (scope, member) max by (scope, member) (ttorch_member_maintenance) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} reports a problem with the {{ $labels.kind }}"
          command: "ttorch alert"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#backup
      - alert: TtorchProblem
        expr: >-
          max by (scope, member, kind) (ttorch_member_problem{kind!~"backup|restore_test|archive|archive_bypassed|archive_gap|archive_off|certificate|publishing|disk|slot|slot_gap|logins|errors|sessions|slow_query|delayed_replay|replay_paused"}) == 1
          unless on (scope, member) max by (scope, member) (ttorch_member_maintenance) == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.member }} reports a problem of the kind {{ $labels.kind }}"
          command: "ttorch alert"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#problem
      - alert: TtorchCertificateExpires
        expr: >-
          ttorch_certificate_end_time - time() < 14 * 86400
          unless on (scope, name) ttorch_maintenance == 1
        for: 1h
        labels: {severity: warning}
        annotations:
          summary: "The {{ $labels.use }} certificate of {{ $labels.name }} expires in {{ $value | humanizeDuration }}"
          command: "systemctl reload ttorchd@ttorch"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#certificate
      - alert: TtorchClocksDiffer
        expr: >-
          abs(quantile by (scope, member) (0.5, ttorch_member_clock_ahead_seconds)) > 1
          unless on (scope, member) max by (scope, member) (ttorch_member_maintenance) == 1
        for: 5m
        labels: {severity: warning}
        annotations:
          summary: "The clock of {{ $labels.member }} differs by {{ $value }} s from those of the other members"
          command: "timedatectl set-ntp true"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#clock
      - alert: TtorchPublishingFails
        expr: >-
          ttorch_publishing_failed == 1
          unless on (scope, name) ttorch_maintenance == 1
        for: 1m
        labels: {severity: warning}
        annotations:
          summary: "{{ $labels.name }} cannot update {{ $labels.output }}"
          command: "ttorch alert"
          documentation: /usr/share/doc/ttorch/docs/MONITORING.md#publishing
