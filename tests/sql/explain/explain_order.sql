-- explain_job and the sampled backlog agree with claim about which jobs count.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(17);

create function pg_temp.later(span interval) returns void language sql as $$
  select set_config('test.ahead', (_now() - now() + span)::text, true);
$$;
create function pg_temp.why(payload text) returns text language sql as $$
  select string_agg(concat_ws(' ', e.reason, j.payload #>> '{}'), ', ')
  from explain_job(pg_temp.id(why.payload)) e
  left join jobs j on j.job_id = e.blocking_job_id
  where e.reason <> 'no live worker'
$$;
create function pg_temp.backlog() returns integer language sql as $$
  select backlog from _backlog((_find_queue('q')).id, 100, _now())
$$;
create procedure pg_temp.new_queue() language sql as $$
  select drop_queue('q', force => true), create_queue('q');
$$;

select create_queue('q'), pg_temp.put_group('a b c', null);
select pg_temp.later('1 s'), sweep();
select pg_temp.later('2 s'), sweep();
select is(pg_temp.why('b'), 'backlog a', 'the job at the watermark is ahead');
select is(pg_temp.backlog(), 3, 'and is part of the backlog');
select pg_temp.take(n => 1);
select is(pg_temp.why('b'), 'ready', 'a running job is not ahead');
select is(pg_temp.backlog(), 2, 'and is not part of the backlog');
select pg_temp.later('1 hour');
select is(pg_temp.backlog(), 3, 'until its lease expires');
select ok(not claimed, 'an expired lease shows no consumer')
from _find_queue('q') q, _now() clock, _has_evidence_of_claims(q, clock, clock, null, null) claimed;

select enqueue('q', '"later"', delay => '1 hour');
select is(detail, 'the job is not due', 'a delay is not described as a retry')
from explain_job(pg_temp.id('later')) where reason = 'scheduled';

-- Groups.
call pg_temp.new_queue();
select pg_temp.put_group('a b', 'g'), pg_temp.take();
select pg_temp.later('2 s'), sweep();
select is(pg_temp.why('b'), 'group a', 'the running job at the watermark holds the slot');
select cancel(pg_temp.id('b'));
select enqueue('q', '"child"', group_key => 'g', parent_id => pg_temp.id('a'));
set constraints all immediate;
select pg_temp.settle('retry', 'a', $$, delay => '1 min'$$);
select is(pg_temp.why('child'), 'group a', 'a parent holds the slot during its backoff');
select is(pg_temp.take(), '', 'so claim takes nothing');
select pg_temp.later('2 min');
select is(pg_temp.why('child'), 'ready', 'but not once it is due');
select is(pg_temp.take(), 'child', 'claim takes the child');

call pg_temp.new_queue();
select enqueue('q', '"a"', group_key => 'g', expires_in => '1 min');
select enqueue('q', '"b"', group_key => 'g', priority => 1), pg_temp.later('1 s');
select is(pg_temp.why('b'), 'group a', 'an earlier job of the group is ahead');
select pg_temp.later('2 min');
select is(pg_temp.why('b'), 'ready', 'until it expires');

-- Limits.
call pg_temp.new_queue();
select alter_queue('q', max_running => 1), pg_temp.put_group('a b', null), pg_temp.take();
select is(pg_temp.why('b'), 'max running a', 'a valid lease counts towards max_running');
select pg_temp.later('1 hour');
select is(pg_temp.why('b'), 'ready', 'an expired lease does not');

call pg_temp.new_queue();
select alter_queue('q', max_running => 2), pg_temp.put_group('a b', null), pg_temp.take(n => 1);
-- As left by a claim that takes a job whose release committed after the claim counted the leases.
update throttle set job_ids = job_ids || job_ids, tokens = tokens || tokens[1] - 1;
select is(pg_temp.why('b'), 'ready', 'nor does an earlier lease of a running job');

select * from finish();
rollback;
