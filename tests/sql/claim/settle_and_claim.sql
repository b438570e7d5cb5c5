-- settle_and_claim and poll_queues.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(32);
select create_queue('q', keep_done => '1 day', keep_dead => '1 hour', max_payload => 100),
  create_queue('t.a'), create_queue('t.b'), create_queue('t_c'), create_queue('big');

-- Returns each row as its payload if it was claimed, otherwise as its outcome.
create function pg_temp.call(arguments text) returns text language plpgsql as $$
declare
  result text;
begin
  execute format($q$
    select coalesce(string_agg(coalesce(payload #>> '{}', outcome), ' '), '')
    from settle_and_claim(%s) $q$, arguments) into result;
  return result;
end
$$;

select pg_temp.put_group('a b c d e f g h i', null);
select is(pg_temp.call($$ '{q}', 'w' $$), 'a', 'it claims one job by default');
select results_eq(
  $$ select outcome, ordinal, job_id, queue from settle_and_claim('{q}', 'w', 2, '{1}', '{1}') $$,
  $$ values ('acked', 1::bigint, 1::bigint, null), ('claimed', 1, 2, 'q'), ('claimed', 1, 3, 'q') $$,
  'it acks and claims');
select is(pg_temp.call($$ '{q}', 'w', 9, '{3,2,1}', '{1,9,1}' $$), 'acked lost gone d e f g h i',
  'stale items do not affect the others');
select is(
  pg_temp.call($$ '{}', 'w', 0, '{8,4,5,6,7}', '{1,1,1,1,1}', '{ack,retry,null,dead_letter,release}',
    array['7', null, to_jsonb(repeat('x', 200)), null, null], '{null,boom,null,bad,null}',
    '{null,1 min,null,null,2 min}' $$),
  'acked retried acked without result dead released', 'mixed actions return in input order');
select results_eq(
  $$ select state, attempt, last_error, result from all_jobs where job_id between 4 and 8 order by job_id $$,
  $$ values ('scheduled', 1, 'boom', null::jsonb), ('done', 1, null, null), ('dead', 1, 'bad', null),
    ('scheduled', 0, null, null), ('done', 1, null, '7') $$,
  'each job gets its own arguments');
select is(
  pg_temp.call($$ '{}', 'w', 0, '{8,4,6,7,6,2,5}', '{1,1,1,1,1,9,1}',
    '{ack,retry,dead_letter,release,retry,ack,ack}', resent => '{t,t,t,t,t,t,f}' $$),
  'acked retried dead released dead lost gone', 'a resent item returns its first outcome');

select throws_ok(format('select settle_and_claim(%s)', arguments), code, null, arguments)
from (values
  ($$'{q}', 'w', 1, '{2}', '{1}', '{finish}'$$, '22023'),
  ($$'{q}', 'w', 1, '{2}'$$, '22023'),
  ($$'{q}', 'w', 1, '{2}', '{1}', '{ack,ack}'$$, '22023'),
  ($$null, 'w'$$, '22023'),
  ($$'{q,null}', 'w'$$, '22023'),
  ($$'{q}', 'w', limits => '{1,2}'$$, '22023'),
  ($$'{q}', 'w', options => '{"x": 1}'$$, 'JQ005'),
  ($$'{q,missing}', 'w'$$, 'JQ001')
) v (arguments, code);

select pg_temp.put_group('a1 a2 a3 a4', null, 't.a'), pg_temp.put_group('b1 b2 b3', null, 't.b'),
  pg_temp.put_group('c1', null, 't_c');
select is(pg_temp.call($$ '{t.a,t.b}', 'w', 2, limits => '{1,null}' $$), 'a1 b1', 'limits apply');
select is(pg_temp.call($$ '{t.b,t.a}', 'w', 3 $$), 'b2 b3 a2', 'queues are tried in order');
select is(pg_temp.call($$ '{none.*,t.*}', 'w', 9 $$), 'a3 a4', 'a pattern selects queues');
select is(pg_temp.call($$ '{t_c,q}', 'w', null $$), '', 'n null claims nothing');
select pg_temp.put_group('x1 x2', 'x', 't.a'), pg_temp.put_group('y1 y2', 'y', 't.a');
select results_eq(
  $$ select ordinal::integer, group_key from settle_and_claim('{t.*,t.a}', 'w', 9, by_group => '{t,t}') $$,
  $$ values (1, 'x'), (1, 'x'), (2, 'y'), (2, 'y') $$,
  'by_group returns one batch per element');

select enqueue_many('big', array_fill('1'::jsonb, '{3}') || array_fill(to_jsonb(repeat('x', 50000)), '{5}'));
select is((select count(*) from settle_and_claim('{big}', 'w', 9, max_bytes => 60000)), 5::bigint,
  'max_bytes counts payloads before compression');
select is((select count(*) from settle_and_claim('{big}', 'w', 9, max_bytes => 1)), 1::bigint,
  'one job is always allowed');

select results_eq(
  $$ select ordinal::integer, queue from poll_queues(array['t.*', 't', 't_*', '%*', '*g', 'q', '*\']) $$,
  $$ values (1, 't.a'), (1, 't.b'), (3, 't_c'), (5, 'big'), (6, 'q') $$,
  'only * is special in a pattern');
create function pg_temp.due(queue text) returns interval language sql as $$
  select due_in from poll_queues(array[$1])
$$;
select is(pg_temp.due('q'), '0', 'a queue with running jobs is due');
select pg_temp.settle('ack', 'b i');
select is(pg_temp.due('q'), '1 min', 'otherwise it is due with its next job');
select cancel(4), cancel(7);
select is(pg_temp.due('q'), '1 hour', 'or when a dead job must be purged');
select create_queue('idle');
select is(pg_temp.due('idle'), null, 'an empty queue is never due');
select suspend(job_id) from enqueue('idle', expires_in => '1 min');
select is(pg_temp.due('idle'), null, 'a suspended job needs no claim');
select set_config('test.ahead', '2 min', true);
select is(pg_temp.due('idle'), '0', 'until it expires');
select create_queue('letters'), alter_queue('idle', dead_letter_queue => 'letters');
select is(pg_temp.due('letters'), '0', 'which also makes its dead-letter queue due');
select schedule('tick', 'q', every => '10 s');
select cmp_ok(pg_temp.due('q'), '<=', interval '10 s', 'a schedule makes its queue due');
select results_eq(
  $$ select * from poll_queues_expecting_commits('{*}') $$, $$ select * from poll_queues('{*}') $$,
  'the own transaction does not count as an open producer');
select throws_ok($$ select poll_queues_expecting_commits('{q,null}') $$, '22023');

select * from finish();
rollback;
