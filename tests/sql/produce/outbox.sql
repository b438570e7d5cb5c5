-- enqueue_outbox and deliver_outbox.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(28);

select pg_temp.at('2040-01-01 10:00Z');
select create_queue('out'), create_queue('q'), create_queue('short', policy => 'short');

select enqueue_outbox('out', 'q', 'null', '{"h": null}', '{
  "priority": 5, "delay": "1 hour", "max_attempts": 7, "visibility_timeout": "2 s",
  "expires_in": "3 days", "retry_backoff": "linear", "retry_factor": 1.5, "retry_delay": "4 s",
  "retry_max_delay": "5 s", "retry_jitter": [0.5, 1], "group_key": "g", "dedup_key": "k",
  "dedup_for": "6 s", "dedup_aligned": true, "external_id": "e"}');
select array_agg(payload) as sent from pop('out') \gset
select pg_temp.at('2040-01-01 10:20Z');
select is(deliver_outbox('q', :'sent'::jsonb[] || :'sent'), 1::bigint, 'a message counts once');
select is(
  concat_ws(' ', payload, headers, priority, run_at - _now(), max_attempts, visibility_timeout,
    expires_at - run_at, retry_backoff, retry_factor, retry_delay, retry_max_delay, retry_jitter,
    group_key, dedup_key),
  'null {"h": null} 5 00:40:00 7 00:00:02 3 days linear 1.5 00:00:04 00:00:05 [0.5,1] g k',
  'the job has its options, and the delay counts from enqueue_outbox')
from get_job_by_external_id('q', 'e');

select purge_queue('q'), pg_temp.at('2040-01-02 10:19Z');
select from sweep();
select is(deliver_outbox('q', :'sent'), 0::bigint, 'the receipt outlasts the job');
select array_agg(line) as lines from export_jobs('{q}') line \gset
select drop_queue('q');
select from import_jobs(:'lines');
select is(deliver_outbox('q', :'sent'), 0::bigint, 'and survives export and import');
select pg_temp.at('2040-01-02 10:23Z');
select from sweep();
select is_empty('table dedup', 'it is swept after dedup_for');

select enqueue_outbox('out', 'q', to_jsonb(n), options => o)
from unnest(array[
    '{"group_key": "g"}',
    '{"dedup_key": "k", "dedup_mode": "debounce", "dedup_for": "1 s", "dedup_max_wait": "2 s"}'
  ]::jsonb[]) o, generate_series(1, 2) n
order by n;
select is(string_agg(payload ->> 'payload', ''), '11', 'groups and replacements leave in order')
from claim('out', 'w', 10);

select purge_queue('q'), create_queue('keyed');
select enqueue_outbox('keyed', 'q', to_jsonb(n), options => o)
from unnest(array[
    '{"external_id": "x", "dedup_key": "b"}', '{"external_id": "x", "dedup_key": "unused"}',
    '{"external_id": "y", "dedup_key": "b"}', '{"dedup_key": "a", "dedup_for": "1 s"}', '{}', '{}'
  ]::jsonb[]) with ordinality u (o, n);
select array_agg(payload) as keyed from pop('keyed', 10) \gset
select deliver_outbox('q', :'keyed'), deliver_outbox('short', :'keyed');
select is(string_agg(queue || payload, ' ' order by queue, job_id),
  'q1 q4 q5 q6 short1 short4 short5', 'keys and policies apply in input order')
from jobs where queue in ('q', 'short');
select is_empty($$select from dedup where job_id = 0 and until is null$$, 'no key stays reserved');
select is(payload, '1', 'a deduplicated message names the holder')
from get_job_by_external_id('q', 'y');

select throws_ok(format($$select enqueue_outbox('out', 'q', options => %L)$$, o), '22023', null, o)
from unnest(array[
  '[]', '{"parent_id": 1}', '{"priority": "x"}', '{"priority": 40000}', '{"delay": 5}',
  '{"max_attempts": 0}', '{"group_key": ""}', '{"dedup_mode": "replace"}', '{"external_id": ""}',
  '{"dedup_aligned": true}']) o;
select throws_ok('select ' || call, code::char(5), null, call)
from (values
  ($$enqueue_outbox('out', 'q', options => '{"typo": 1}')$$, 'JQ005'),
  ($$enqueue_outbox('out', 'no name')$$, '22023'),
  ($$enqueue_outbox('out', 'q', null)$$, '22023'),
  ($$enqueue_outbox('missing', 'q')$$, 'JQ001'),
  ($$enqueue_outbox('short', 'q')$$, 'JQ004'),
  ($$deliver_outbox('missing', '{}')$$, 'JQ001'),
  ($$deliver_outbox('q', '{1}')$$, '22023'),
  ($$deliver_outbox('q', null)$$, '22023'),
  ($$deliver_outbox('q', '{}', '0')$$, '22023')) v (call, code);

select * from finish();
rollback;
