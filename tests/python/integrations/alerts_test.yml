# promtool's unit tests of the alerting rules. ALERTS has the labels of each alert, so the cases
# need not repeat the annotations.
rule_files: [../../../examples/prometheus/alerts.yml]
evaluation_interval: 1m
tests:
  - name: a healthy system with old deaths and occasional retries
    interval: 1m
    input_series:
      - {series: pgq_up, values: 1x5 0 1x30}
      - {series: 'pgq_shard_up{shard="1"}', values: 1x36}
      - {series: 'pgq_paused{queue="q"}', values: 0x36}
      - {series: 'pgq_oldest_ready_seconds{queue="q"}', values: 3x10 310 3x24}
      - {series: 'pgq_retrying_attempts{queue="q"}', values: 1x10 2 3 0 2x22}
      - {series: 'pgq_stall_seconds{queue="q",kind="failing"}', values: 0x10 20 0x24}
      - {series: 'pgq_stall_seconds{queue="q",kind="group"}', values: 0x10 310 0x24}
      - {series: 'pgq_stall_seconds{queue="q",kind="outage"}', values: 0x10 35 0x24}
      - {series: 'pgq_stall_seconds{queue="q",kind="running"}', values: 0x10 70 0x24}
      - {series: 'pgq_stall_seconds{queue="q",kind="schedule"}', values: 0x10 70 0x24}
      - {series: 'pgq_stall_seconds{queue="q",kind="unknown_task"}', values: 0x10 5+60x4 0x20}
      - {series: 'pgq_dead_total{queue="q"}', values: 20000x36}
      - {series: 'pgq_last_dead_timestamp_seconds{queue="q"}', values: -3600+0x36}
      - {series: 'pgq_dead_letters{queue="q",dead_letter_queue="d"}', values: 0x10 1 1 0x23}
      - {series: 'pgq_worker_jobs_total{outcome="lost"}', values: 4x10 0x25}
      - {series: 'pgq_worker_jobs_total{outcome="retried"}', values: 0+5x36}
    promql_expr_test:
      - {expr: 'count_over_time(ALERTS{alertstate="firing"}[36m])', eval_time: 35m, exp_samples: []}

  - name: the database fails and recovers, and then the exporter ends
    interval: 1m
    input_series:
      - {series: pgq_up, values: 1 0x4 1x4 stale}
    promql_expr_test:
      - expr: &firing sum without (alertstate, severity) (ALERTS{alertstate="firing"})
        eval_time: 4m
        exp_samples: [{labels: '{alertname="PgqDown"}', value: 1}]
      - {expr: *firing, eval_time: 8m, exp_samples: []}
      - {expr: *firing, eval_time: 15m, exp_samples: [{labels: '{alertname="PgqDown"}', value: 1}]}

  - name: a shard is down
    interval: 1m
    input_series:
      - &up {series: pgq_up, values: 1x60}
      - {series: 'pgq_shard_up{shard="1"}', values: 1x5}
      - {series: 'pgq_shard_up{shard="2"}', values: 1 0x4}
    promql_expr_test:
      - expr: *firing
        eval_time: 4m
        exp_samples: [{labels: '{alertname="PgqShardDown",shard="2"}', value: 1}]

  - name: no job succeeds for some minutes
    interval: 1m
    input_series:
      - *up
      - {series: 'pgq_stall_seconds{queue="q",kind="outage"}', values: 0 40+60x3 0x3}
    promql_expr_test:
      - {expr: *firing, eval_time: 2m, exp_samples: [{labels: '{alertname="PgqOutage",kind="outage",queue="q"}', value: 1}]}
      - {expr: *firing, eval_time: 6m, exp_samples: []}

  - name: a backlog counts unless the queue is paused or a dead-letter queue of its installation
    interval: 1m
    input_series:
      - *up
      - {series: 'pgq_oldest_ready_seconds{job="a",queue="late"}', values: 0+60x10}
      - {series: 'pgq_oldest_ready_seconds{job="a",queue="paused"}', values: 0+60x10}
      - {series: 'pgq_oldest_ready_seconds{job="a",queue="letters"}', values: 0+60x10}
      - {series: 'pgq_oldest_ready_seconds{job="b",queue="letters"}', values: 0+60x10}
      - {series: 'pgq_paused{job="a",queue="late"}', values: 0x10}
      - {series: 'pgq_paused{job="a",queue="paused"}', values: 1x10}
      - {series: 'pgq_dead_letters{job="a",queue="late",dead_letter_queue="letters"}', values: 0x10}
      - {series: 'pgq_dead_letters{job="a",queue="paused",dead_letter_queue="letters"}', values: 0x10}
    promql_expr_test:
      - {expr: *firing, eval_time: 7m, exp_samples: []}
      - expr: *firing
        eval_time: 9m
        exp_samples:
          - {labels: '{alertname="PgqBacklog",job="a",queue="late"}', value: 1}
          - {labels: '{alertname="PgqBacklog",job="b",queue="letters"}', value: 1}

  - name: a job keeps failing, is sometimes running, and then succeeds
    interval: 1m
    input_series:
      - *up
      - {series: 'pgq_retrying_attempts{queue="q"}', values: 1 3 4 0 5 5 0 0 6 6 6 0 7 7 0x10}
    promql_expr_test:
      - expr: *firing
        eval_time: 12m
        exp_samples: [{labels: '{alertname="PgqJobsRetrying",queue="q"}', value: 1}]
      - {expr: *firing, eval_time: 20m, exp_samples: []}

  - name: deaths fire once for each queue, and a reset of the counter does not
    interval: 1m
    input_series:
      - *up
      - {series: 'pgq_dead_total{queue="full"}', values: 20000x19 20001x20}
      - {series: 'pgq_last_dead_timestamp_seconds{queue="full"}', values: 1x19 1190x20}
      - {series: 'pgq_dead_total{queue="new"}', values: _x20 1x20}
      - {series: 'pgq_last_dead_timestamp_seconds{queue="new"}', values: _x20 1190x20}
      - {series: 'pgq_dead_total{queue="late_commit"}', values: 0x19 1x20}
      - {series: 'pgq_last_dead_timestamp_seconds{queue="late_commit"}', values: 0x19 60x20}
      - {series: 'pgq_dead_total{queue="moved"}', values: 7x19 0x20}
      - {series: 'pgq_last_dead_timestamp_seconds{queue="moved"}', values: 1x19 0x20}
    promql_expr_test:
      - {expr: *firing, eval_time: 19m, exp_samples: []}
      - expr: *firing
        eval_time: 21m
        exp_samples:
          - {labels: '{alertname="PgqJobsDied",queue="full"}', value: 1}
          - {labels: '{alertname="PgqJobsDied",queue="new"}', value: 1}
          - {labels: '{alertname="PgqJobsDied",queue="late_commit"}', value: 1}
      - {expr: *firing, eval_time: 32m, exp_samples: []}

  - name: dead letters stay in their queue
    interval: 1m
    input_series:
      - *up
      - {series: 'pgq_dead_letters{queue="q",dead_letter_queue="d"}', values: 0 2x15}
    alert_rule_test:
      - alertname: PgqDeadLetters
        eval_time: 12m
        exp_alerts:
          - exp_labels: {severity: warning, queue: q, dead_letter_queue: d}
            exp_annotations:
              summary: Queue d holds dead letters of q.
              description: "Run: pgq jobs --queue d"

  - name: a job keeps crashing, and the exporter misses some scrapes
    interval: 1m
    input_series:
      - *up
      - {series: 'pgq_crashing_jobs{queue="q",task="t"}', values: _ _ 1 stale _ 1 stale}
    promql_expr_test:
      - {expr: *firing, eval_time: 1m, exp_samples: []}
      - expr: *firing
        eval_time: 4m
        exp_samples: [{labels: '{alertname="PgqJobCrashing",queue="q",task="t"}', value: 1}]
      - {expr: *firing, eval_time: 12m, exp_samples: []}

  - name: a worker loses a lease
    interval: 1m
    input_series:
      - *up
      - {series: pgq_worker_lost_leases_total, values: 0 0 1x15}
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples: [{labels: '{alertname="PgqLeasesLost"}', value: 1}]
      - {expr: *firing, eval_time: 14m, exp_samples: []}

  - name: each kind of stall has its alert, which ends with it
    interval: 1m
    input_series:
      - *up
      - {series: 'pgq_stall_seconds{queue="a",kind="group"}', values: 0 300+60x4 0x15}
      - {series: 'pgq_stall_seconds{queue="b",kind="running"}', values: 0 60+60x4 0x15}
      - {series: 'pgq_stall_seconds{queue="c",kind="schedule"}', values: 0 60+60x4 0x15}
      - {series: 'pgq_stall_seconds{queue="d",kind="unknown_task"}', values: 0 5+60x4 0 365+60x5 0x8}
    promql_expr_test:
      - expr: *firing
        eval_time: 3m
        exp_samples:
          - {labels: '{alertname="PgqGroupBacklog",queue="a",kind="group"}', value: 1}
          - {labels: '{alertname="PgqLongRunningJob",queue="b",kind="running"}', value: 1}
          - {labels: '{alertname="PgqScheduleSkipping",queue="c",kind="schedule"}', value: 1}
      - expr: *firing
        eval_time: 11m
        exp_samples: [{labels: '{alertname="PgqUnknownTask",queue="d",kind="unknown_task"}', value: 1}]
      - {expr: *firing, eval_time: 16m, exp_samples: []}

  - name: jobs keep timing out, also across a restart of the worker, until they are suspended
    interval: 1m
    input_series:
      - *up
      - {series: 'pgq_stall_seconds{queue="q",kind="failing"}', values: 0 600+60x5 stale 1020+60x4 0x5}
    promql_expr_test:
      - {expr: *firing, eval_time: 3m, exp_samples: []}
      - expr: *firing
        eval_time: 4m
        exp_samples: &holding
          - {labels: '{alertname="PgqFailingJobsHoldSlots",queue="q",kind="failing"}', value: 1}
      - {expr: *firing, eval_time: 7m, exp_samples: *holding}
      - {expr: *firing, eval_time: 12m, exp_samples: *holding}
      - {expr: *firing, eval_time: 15m, exp_samples: []}
