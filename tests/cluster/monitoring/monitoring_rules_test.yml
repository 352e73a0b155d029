# `promtool test rules`: what the rules judge by themselves. test_monitoring.py adds a case for each kind of alert.
rule_files: [RULES]
evaluation_interval: 10s
tests:
  - interval: 10s
    input_series:
      - {series: 'up{job="db",instance="a"}', values: "1x5 0x30"}
      - {series: 'up{job="db",instance="b"}', values: "1x20 0x15"}
      - {series: 'ttorch_primary{job="db",instance="a",scope="shop",name="m1"}', values: "1x5 stale"}
      - {series: 'ttorch_primary{job="db",instance="b",scope="shop",name="m2"}', values: "0x20 stale"}
      - {series: 'ttorch_primary{job="db",instance="c",scope="removed",name="m1"}', values: "1x5 stale"}
      - {series: 'ttorch_primary{scope="moving",name="m1"}', values: "0x30"}
      - {series: 'ttorch_condition{scope="moving",name="m1",kind="follows"}', values: "1x30"}
      - {series: 'ttorch_member_problem{scope="old",name="m1",member="m2",kind="slot"}', values: "1x30"}
      - {series: 'ttorch_member_problem{scope="new",name="m1",member="m2",kind="slot"}', values: "1x30"}
      - {series: 'ttorch_health{scope="new",name="m1"}', values: "1x30"}
    promql_expr_test:
      - expr: group by (alertname, scope) (ALERTS{alertstate="firing"})
        eval_time: 40s
        exp_samples: []
      - expr: group by (alertname, scope) (ALERTS{alertstate="firing"})
        eval_time: 180s
        exp_samples:
          - {labels: '{alertname="TtorchNoPrimary",scope="shop"}', value: 1}
          - {labels: '{alertname="TtorchProblemOfOlderRelease",scope="old"}', value: 1}
      - expr: group by (alertname, scope) (ALERTS{alertstate="firing"})
        eval_time: 280s
        exp_samples:
          - {labels: '{alertname="TtorchDown",scope="shop"}', value: 1}
          - {labels: '{alertname="TtorchProblemOfOlderRelease",scope="old"}', value: 1}
  - interval: 1m
    input_series:
      - {series: 'ttorch_last_failover_time{scope="shop",name="m1"}', values: "0x2 150x20"}
    promql_expr_test:
      - {expr: ALERTS, eval_time: 2m, exp_samples: []}
      - {expr: count by (alertname) (ALERTS), eval_time: 4m, exp_samples: [{labels: '{alertname="TtorchFailover"}', value: 1}]}
      - {expr: ALERTS, eval_time: 14m, exp_samples: []}
