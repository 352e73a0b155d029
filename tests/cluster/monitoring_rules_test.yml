# `promtool test rules`: each alert starts and ends by the figures that the members tell.
rule_files: [RULES]
evaluation_interval: 5s
tests:
  - interval: 5s
    input_series:
      - {series: 'ttorch_primary{scope="shop",name="m1"}', values: '1x12 0x12 0x24'}
      - {series: 'ttorch_primary{scope="shop",name="m2"}', values: '0x24 1x24'}
      - {series: 'ttorch_member_lag_seconds{scope="shop",name="m1",member="m3"}', values: '0x12 7x24 40x24'}
      - {series: 'ttorch_postgres_response_seconds{scope="shop",name="m1"}', values: '0.002x12 0.2x48'}
      - {series: 'ttorch_postgres_response_seconds{scope="shop",name="m2"}', values: '0.7x60'}
      - {series: 'ttorch_maintenance{scope="shop",name="m1"}', values: '0x60'}
      - {series: 'ttorch_maintenance{scope="shop",name="m2"}', values: '1x60'}
      - {series: 'ttorch_disk_left_seconds{scope="shop",name="m3"}', values: '-1x12 20000x200 -1x20'}
      - {series: 'ttorch_disk_full{scope="shop",name="m3"}', values: '0x12 1x48'}
      - {series: 'ttorch_member_problem{scope="shop",name="m1",member="m3",kind="login"}', values: '_x12 1x24'}
      - {series: 'ttorch_refused_logins{scope="shop",name="m1"}', values: '0x12 3x48'}
      - {series: 'ttorch_failed_statements{scope="shop",name="m1"}', values: '9x12 30x48'}
      - {series: 'ttorch_recent_transactions{scope="shop",name="m1"}', values: '1000x60'}
      - {series: 'ttorch_fresh{scope="shop",name="m1"}', values: '1x60'}
      - {series: 'ttorch_fresh{scope="shop",name="m4"}', values: '0x60'}
      - {series: 'ttorch_member_heard{scope="shop",name="m1",member="m2"}', values: '0x60'}
      - {series: 'ttorch_member_heard{scope="shop",name="m1",member="m3"}', values: '0x60'}
      - {series: 'ttorch_member_heard{scope="shop",name="m1",member="m4"}', values: '1x60'}
      - {series: 'ttorch_member_heard{scope="shop",name="m4",member="m1"}', values: '0x60'}
      - {series: 'ttorch_member_maintenance{scope="shop",name="m1",member="m2"}', values: '1x60'}
      - {series: 'ttorch_slot_wal_bytes{scope="shop",name="m1",slot="debezium",active="0"}', values: '6e9x80'}
      - {series: 'ttorch_member_problem{scope="shop",name="m1",member="m1",kind="slot_gap"}', values: '1x80'}
      - {series: 'ttorch_slot_wal_limit_bytes{scope="shop",name="m1"}', values: '1e10x80'}
      # The clock of m1 is 5 s behind those of m2 and m3: that is one alert, and not one for each pair.
      - {series: 'ttorch_member_clock_ahead_seconds{scope="shop",name="m1",member="m1"}', values: '0x80'}
      - {series: 'ttorch_member_clock_ahead_seconds{scope="shop",name="m1",member="m2"}', values: '5x80'}
      - {series: 'ttorch_member_clock_ahead_seconds{scope="shop",name="m1",member="m3"}', values: '5x80'}
      - {series: 'ttorch_member_clock_ahead_seconds{scope="shop",name="m2",member="m1"}', values: '-5x80'}
      - {series: 'ttorch_member_clock_ahead_seconds{scope="shop",name="m2",member="m2"}', values: '0x80'}
      - {series: 'ttorch_member_clock_ahead_seconds{scope="shop",name="m2",member="m3"}', values: '0x80'}
      - {series: 'ttorch_member_clock_ahead_seconds{scope="shop",name="m3",member="m1"}', values: '-5x80'}
      - {series: 'ttorch_member_clock_ahead_seconds{scope="shop",name="m3",member="m2"}', values: '0x80'}
      - {series: 'ttorch_member_clock_ahead_seconds{scope="shop",name="m3",member="m3"}', values: '0x80'}
    alert_rule_test:
      - eval_time: 350s
        alertname: TtorchClocksDiffer
        exp_alerts:
          - exp_labels: {severity: warning, scope: shop, member: m1}
            exp_annotations:
              summary: The clock of m1 differs by 5 s from those of the other members
              command: timedatectl set-ntp true
              documentation: /usr/share/doc/ttorch/docs/MONITORING.md#clock
      - eval_time: 150s
        alertname: TtorchLoginsRefused
        exp_alerts:
          - exp_labels: {severity: warning, scope: shop, name: m1}
            exp_annotations:
              summary: "Logins that m1 rejected in the last minute: 3"
              command: ttorch alert
              documentation: /usr/share/doc/ttorch/docs/MONITORING.md#logins-refused
      - eval_time: 150s
        alertname: TtorchErrorRate
        exp_alerts:
          - exp_labels: {severity: warning, scope: shop, name: m1}
            exp_annotations:
              summary: 3% of the transactions on m1 fail
              command: ttorch alert
              documentation: /usr/share/doc/ttorch/docs/MONITORING.md#error-rate
      - {eval_time: 150s, alertname: TtorchErrorRateHigh, exp_alerts: []}
      - eval_time: 150s
        alertname: TtorchMemberSilent # m2 is in maintenance, and m4, which is cut off, hears nobody
        exp_alerts:
          - exp_labels: {severity: critical, scope: shop, member: m3}
            exp_annotations:
              summary: m3 of shop does not answer
              command: systemctl start ttorchd@ttorch
              documentation: /usr/share/doc/ttorch/docs/MONITORING.md#member-silent
      - eval_time: 350s
        alertname: TtorchSlotHoldsWal
        exp_alerts:
          - exp_labels: {severity: warning, scope: shop, name: m1, slot: debezium, active: "0"}
            exp_annotations:
              summary: The slot debezium of m1 retains 60% of the WAL that postgresql.slot_keep allows
              command: ttorch slot drop debezium
              documentation: /usr/share/doc/ttorch/docs/MONITORING.md#slot
      - eval_time: 10s
        alertname: TtorchSubscriberMissesRows
        exp_alerts:
          - exp_labels: {severity: critical, scope: shop, member: m1}
            exp_annotations:
              summary: A subscriber of m1 can have missed rows
              command: ttorch slot list
              documentation: /usr/share/doc/ttorch/docs/MONITORING.md#slot
      - {eval_time: 50s, alertname: TtorchNoPrimary, exp_alerts: []}
      - eval_time: 90s
        alertname: TtorchNoPrimary
        exp_alerts:
          - exp_labels: {severity: critical, scope: shop}
            exp_annotations:
              summary: Clients cannot write to shop
              command: ttorch alert
              documentation: /usr/share/doc/ttorch/docs/MONITORING.md#no-primary
      - {eval_time: 200s, alertname: TtorchNoPrimary, exp_alerts: []}
      - eval_time: 110s
        alertname: TtorchReplicationLag
        exp_alerts:
          - exp_labels: {severity: warning, scope: shop, member: m3}
            exp_annotations:
              summary: m3 is 7s behind the primary
              command: ttorch alert
              documentation: /usr/share/doc/ttorch/docs/MONITORING.md#replication-lag
      - {eval_time: 110s, alertname: TtorchReplicationLagHigh, exp_alerts: []}
      - eval_time: 240s
        alertname: TtorchReplicationLagHigh
        exp_alerts:
          - exp_labels: {severity: critical, scope: shop, member: m3}
            exp_annotations:
              summary: m3 is 40s behind the primary
              command: ttorch alert
              documentation: /usr/share/doc/ttorch/docs/MONITORING.md#replication-lag
      - {eval_time: 50s, alertname: TtorchSlowResponse, exp_alerts: []}
      - eval_time: 150s
        alertname: TtorchSlowResponse
        exp_alerts:
          - exp_labels: {severity: warning, scope: shop, name: m1}
            exp_annotations:
              summary: The PostgreSQL of m1 takes 200ms to answer a simple query
              command: ttorch alert
              documentation: /usr/share/doc/ttorch/docs/MONITORING.md#slow-response
      - {eval_time: 150s, alertname: TtorchSlowResponseHigh, exp_alerts: []} # m2 is in maintenance
      - {eval_time: 900s, alertname: TtorchDiskFullSoon, exp_alerts: []}
      - eval_time: 1000s
        alertname: TtorchDiskFullSoon
        exp_alerts:
          - exp_labels: {severity: warning, scope: shop, name: m3}
            exp_annotations:
              summary: The fullest disk of m3 is full in 5h 33m 20s at the current rate
              command: ttorch alert
              documentation: /usr/share/doc/ttorch/docs/MONITORING.md#disk
      - {eval_time: 1100s, alertname: TtorchDiskFullSoon, exp_alerts: []}
      - eval_time: 100s
        alertname: TtorchDiskFull
        exp_alerts:
          - exp_labels: {severity: critical, scope: shop, name: m3}
            exp_annotations:
              summary: The disk of m3 is full
              command: ttorch alert
              documentation: /usr/share/doc/ttorch/docs/MONITORING.md#disk
      - eval_time: 150s
        alertname: TtorchProblem
        exp_alerts:
          - exp_labels: {severity: warning, scope: shop, member: m3, kind: login}
            exp_annotations:
              summary: m3 reports a problem of the kind login
              command: ttorch alert
              documentation: /usr/share/doc/ttorch/docs/MONITORING.md#problem
