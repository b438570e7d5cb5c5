# Prometheus alerting rules for pgq_sql. docs/howto/alerts.md explains how to use them.
groups:
  - name: pgq_sql
    rules:
      - alert: PgqDown
        expr: pgq_up == 0 or absent(pgq_up)
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The queue metrics are missing, so most other alerts cannot fire.
          description: Check the database, and the log of the worker that has --queue-metrics.

      - alert: PgqShardDown
        expr: pgq_shard_up == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The router cannot reach shard {{ $labels.shard }}.
          description: "Run: pgq doctor"

      - alert: PgqOutage
        expr: pgq_stall_seconds{kind="outage"} > 0
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Jobs of queue {{ $labels.queue }} are failing, and none succeeds.
          description: "Run: pgq jobs --queue {{ $labels.queue }} --state retrying --by-error"

      # Dead letters usually wait for an operator. Each dead-letter queue appears in a label of
      # pgq_dead_letters.
      - alert: PgqBacklog
        expr: |
          pgq_oldest_ready_seconds > 5 * 60
            unless pgq_paused == 1
            unless ignoring (dead_letter_queue) label_replace(
              max without (queue) (pgq_dead_letters), "queue", "$1", "dead_letter_queue", "(.+)")
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: A ready job of queue {{ $labels.queue }} has waited for more than five minutes.
          description: "A limit holds the jobs, or workers are missing or too slow. Run: pgq doctor"

      - alert: PgqGroupBacklog
        expr: pgq_stall_seconds{kind="group"} > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: Jobs of queue {{ $labels.queue }} are held up by other jobs of their groups.
          description: "Run: pgq doctor"

      - alert: PgqLongRunningJob
        expr: pgq_stall_seconds{kind="running"} > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: A job of queue {{ $labels.queue }} has run far longer than its task usually does.
          description: "Run: pgq jobs --queue {{ $labels.queue }} --state running"

      # The range bridges a restart of the worker that exports the metric.
      - alert: PgqFailingJobsHoldSlots
        expr: max_over_time(pgq_stall_seconds{kind="failing"}[2m]) > 0
        for: 3m
        labels:
          severity: warning
        annotations:
          summary: Jobs of queue {{ $labels.queue }} keep failing after long attempts.
          description: "They occupy slots that other jobs need. Run: pgq doctor"

      # The job can kill the worker that exports the metric, and the range bridges these gaps.
      - alert: PgqJobCrashing
        expr: max_over_time(pgq_crashing_jobs[5m]) > 0
        labels:
          severity: warning
        annotations:
          summary: A job of queue {{ $labels.queue }} may be killing its workers or outlasting its lease.
          description: "Run: pgq doctor"

      - alert: PgqScheduleSkipping
        expr: pgq_stall_seconds{kind="schedule"} > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: A schedule of queue {{ $labels.queue }} keeps skipping its ticks.
          description: "Run: pgq schedules"

      # Unknown tasks are expected during a rolling deployment. A job does not count while it is
      # claimed, and the range bridges these gaps.
      - alert: PgqUnknownTask
        expr: max_over_time(pgq_stall_seconds{kind="unknown_task"}[2m]) > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The workers of queue {{ $labels.queue }} do not know the task of some jobs.
          description: "Run: pgq doctor"

      # A job is not retrying while it runs, and the range bridges these gaps.
      - alert: PgqJobsRetrying
        expr: max_over_time(pgq_retrying_attempts[5m]) >= 3
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Jobs of queue {{ $labels.queue }} keep failing.
          description: "Run: pgq jobs --queue {{ $labels.queue }} --state retrying"

      # The time reveals deaths before the first scrape of a queue. The counter reveals those whose
      # transaction committed late, and does not depend on the database's clock.
      - alert: PgqJobsDied
        expr: |
          increase(pgq_dead_total[10m]) > 0
            or time() - pgq_last_dead_timestamp_seconds < 10 * 60
        labels:
          severity: warning
        annotations:
          summary: Jobs of queue {{ $labels.queue }} have died in the last ten minutes.
          description: "Run: pgq dead {{ $labels.queue }}"

      - alert: PgqDeadLetters
        expr: pgq_dead_letters > 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: Queue {{ $labels.dead_letter_queue }} holds dead letters of {{ $labels.queue }}.
          description: "Run: pgq jobs --queue {{ $labels.dead_letter_queue }}"

      - alert: PgqLeasesLost
        expr: increase(pgq_worker_lost_leases_total[10m]) > 0
        labels:
          severity: warning
        annotations:
          summary: Worker {{ $labels.instance }} has lost leases, so jobs may have run twice.
          description: Its log names the jobs.
