"""Write samples of the data that a release stores: an export file, and the jobs of tasks."""

from __future__ import annotations

from datetime import timedelta
from pathlib import Path
from typing import Any

import psycopg

from pgq_sql import Client
from pgq_sql.testing import drain

from .sample_tasks import CALLS, VARIADIC, echo_tasks
from .text import RECORD

FOLDER = RECORD.parent
"""Has a folder of samples for each release, named after the package's version."""

# Retention periods and deadlines are long, so that nothing in a sample expires. Every job stays
# stored, so the ids have no gaps.
JOBS = r"""
    set search_path = pgq_sql;
    select create_queue('letters'), create_queue('dropped', keep_dead => '36500 days');
    select create_queue('routed', dead_letter_queue => 'letters', policy => 'short',
      max_running => 3, rate_limit => 100, rate_interval => '2 s', notify => false);
    select create_queue('mails', keep_done => '36500 days', keep_dead => '36500 days');
    select create_queue('groups', dead_group => 'block', keep_dead => '36500 days', options =>
      '{"group_order": "round_robin", "max_backlog": 1, "max_run_time": "1 hour"}');

    -- Dead jobs, a dead letter and a blocked group.
    select enqueue('dropped', '"orphan"'), enqueue('routed', '"letter"'),
      enqueue('groups', '"blocker"', group_key => 'blocked'),
      enqueue('mails', '"dead"', headers => '{"task": "send"}', dedup_key => 'dead',
        options => '{"keep_dead": "36000 days"}');
    select dead_letter(job_id, token, 'fatal')
    from unnest('{dropped,routed,groups,mails}'::text[]) n, claim(n, 'w');
    select drop_queue('dropped', force => true), pause_queue('routed');
    select enqueue('groups', '"blocked"', group_key => 'blocked');

    -- A running job with progress, and the rest of its group.
    select enqueue('groups', to_jsonb('group ' || n), group_key => 'g')
    from generate_series(1, 4) n;
    select heartbeat(job_id, token, '1 hour', '{"step": 1}') from claim('groups', 'w', 4);
    select claim('groups', 'w');
    select alter_queue('groups', group_limit => 2);

    -- History, a dedup window and a failed attempt.
    select enqueue('mails', '"done"', dedup_key => 'window', dedup_for => '36500 days',
      options => '{"external_id": "order-1"}');
    select ack(job_id, token, '{"sent": 1}') from claim('mails', 'w');
    select cancel(job_id) from enqueue('mails', '"cancelled"', priority => 2, max_attempts => 7);
    select enqueue('mails', '"retried"', max_attempts => 9, visibility_timeout => '2 min',
      expires_in => '36500 days', retry_backoff => 'linear', retry_factor => 1.5,
      retry_delay => '1 s', retry_max_delay => '1 min', retry_jitter => '[0.5,1)',
      dedup_key => 'key', options => '{"keep_done": "36000 days", "max_run_time": "10 min"}');
    select retry(job_id, token, E'first line\nsecond line', '1 hour') from claim('mails', 'w');

    -- Later jobs have a second version of the settings.
    select alter_queue('mails', max_attempts => 2);

    -- A tree with one finished child, and a dependency.
    select enqueue_tree('{"queue": "mails", "payload": "parent", "on_dead": "hold", "children": [
      {"payload": "done child", "priority": 1}, {"payload": "child"}]}');
    select ack(job_id, token, '[1, 2]') from claim('mails', 'w');
    select enqueue('mails', '"dependent"', depends_on => array[job_id], on_dead => 'cancel')
    from enqueue('mails', '"urgent"', priority => 5);

    select enqueue('mails', '"suspended"', options => '{"suspended": true}');
    select enqueue('mails', 'null', run_at => '2100-01-01Z');
    select enqueue('mails', '[12345678901234567.890, true, "é😀\\"]', headers => '{"h": null}');

    -- A paused group with a postponed and a parked job, and a group that has used its rate.
    select create_queue('tenants', group_limit => unlimited(), keep_done => '36500 days',
      options => '{"group_rate_limit": 100, "group_rate_interval": "1 min"}');
    select pause_group('tenants', 'paused'), pause_group('tenants', 'idle', '2100-01-01Z'),
      set_group_limits('tenants', 'slow', 2, 1, '36500 days'),
      set_group_limits('tenants', 'exempt', rate_limit => unlimited());
    select enqueue('tenants', to_jsonb(k), group_key => k)
    from unnest('{paused,paused,slow,slow}'::text[]) k;
    select ack(job_id, token) from claim('tenants', 'w', 4);

    -- A job with a step, each kind of wait and a stored signal, and a dead letter that has a step.
    select create_queue('steps', dead_letter_queue => 'letters');
    select signal(job_id, 'paid', '{"by": null}'), signal(job_id, 'later')
    from enqueue('steps', '"waiting"');
    select save_step(job_id, token, 'charge', '{"id": 7}'), wait_for(job_id, token, 'paid'),
      wait_for(job_id, token, 'nap', '0'), wait_for(job_id, token, 'ask', '36500 days', 'approved')
    from claim('steps', 'w');
    select enqueue('steps', '"letter with a step"');
    select save_step(job_id, token, 'charge'), dead_letter(job_id, token) from claim('steps', 'w');

    -- A wait for several signals, and a limit on retry delays that equals the default.
    select create_queue('reviews', retry_delay => '1 hour', retry_max_delay => '5 min');
    select enqueue('reviews', '"review"');
    select wait_for_any(job_id, token, 'verdict', '{approved,rejected}') from claim('reviews', 'w');

    -- The dead letter of a parent that has a child's result.
    select create_queue('tree_letters');
    select create_queue('trees', dead_letter_queue => 'tree_letters', keep_done => '36500 days');
    select enqueue_tree('{"queue": "trees", "payload": "total", "children": [{}]}');
    select ack(job_id, token, '3') from claim('trees', 'w');
    select dead_letter(job_id, token) from claim('trees', 'w');

    -- A job with on_failure, in a queue whose pause has an end.
    select create_queue('charges'), create_queue('alerts');
    select enqueue('charges', '"charge"', options =>
      '{"retry_for": "1 day", "on_failure": {"queue": "alerts", "priority": 3}}');
    select pause_queue_until('charges', '2100-01-01Z');

    -- A job that has gone on after one failed step, and retries another.
    select create_queue('sagas');
    select enqueue('sagas', '"saga"');
    select fail_step(job_id, token, 'ship', 1, 'Declined', 'no stock', '{"sku": 1}'),
      begin_step(job_id, token), fail_step(job_id, token, 'refund', 3), release(job_id, token)
    from claim('sagas', 'w');

    -- A schedule and a subscription.
    select schedule('digest', 'sagas', cron => '0 0 29 2 *', options => '{"keep_done": "1 day"}');
    select subscribe('sagas.#', 'sagas');

    -- A queue with a crash limit.
    select create_queue('images', options => '{"max_crashes": 6}');
    select enqueue('images', '"image"');

    -- A job whose consumer counts its own retries.
    select create_queue('syncs');
    select enqueue('syncs', '"sync"');
    select save_retry_state(job_id, token, 2, '{"page": 3}', 'timeout'), release(job_id, token)
    from claim('syncs', 'w');

    -- Two named limits that have counted a start, of which one is paused.
    select set_limit(n, 90000, '36500 days') from unnest('{llm/requests,llm/tokens}'::text[]) n;
    select create_queue('prompts', options => '{"limits": ["llm/requests", "llm/tokens"]}');
    select enqueue('prompts', '"prompt"', headers => '{"cost": {"llm/tokens": 1200}}');
    select release(job_id, token) from claim('prompts', 'w');
    select pause_limit('llm/requests');

    -- Through the public functions, only a race leaves a pending unpark.
    insert into passed_over (queue_id, group_key)
    select id, 'g' from queue where name = 'groups' and current"""

TASK_JOBS = """
    select jsonb_build_object('headers', headers, 'payload', payload, 'result', result)::text
    from pgq_sql.done_jobs where queue = 'tasks' order by job_id"""


def populate(conn: psycopg.Connection[Any]) -> None:
    """Add queues and jobs that give every type of export record. `conn` is in autocommit mode."""
    # A claim does not see some changes of its own transaction, so each statement commits.
    for statement in JOBS.split(";\n"):
        conn.execute(statement.encode())


def run_tasks(dsn: str) -> list[str]:
    """Enqueue and run the sample calls, and return each finished job as JSON."""
    with Client(dsn) as client, psycopg.connect(dsn) as conn:
        client.create_queue("tasks", keep_done=timedelta(days=1))
        registry, tasks, _ = echo_tasks(client)
        for name, (_, value) in CALLS.items():
            tasks[name].enqueue(value)
        tasks["variadic"].enqueue(*VARIADIC[0], **VARIADIC[1])
        drain(client, registry, reraise=True)
        return [line for (line,) in conn.execute(TASK_JOBS)]


def write_samples(dsn: str, folder: Path) -> None:
    """Write export.jsonl and tasks.jsonl to a new folder. The database must have no queues."""
    with Client(dsn) as client, psycopg.connect(dsn, autocommit=True) as conn:
        populate(conn)
        files = {"export.jsonl": list(client.export_jobs()), "tasks.jsonl": run_tasks(dsn)}
    folder.mkdir()
    for name, lines in files.items():
        (folder / name).write_text("".join(f"{line}\n" for line in lines), encoding="utf-8")
