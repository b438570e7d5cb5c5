-- What explain_job and doctor say about named limits.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
\ir ../support/costs.sql
\ir ../support/no_catalog_checks.sql
select plan(11);

select set_limit('tokens', 100, '1 hour');
select pg_temp.limited('q'), pg_temp.limited('other');
select pg_temp.put('q', '60 50 1'), pg_temp.put('other', '2');
select pg_temp.take(), pg_temp.after(1), pg_temp.take('other');
create function pg_temp.explained(payload text) returns text language sql as $$
  select string_agg(
    concat_ws(' | ', reason, detail, blocking_job_id = pg_temp.id('50'), until - _now()), '; ')
  from explain_job(pg_temp.id(payload))
  where reason <> 'no live worker'
$$;

select is(pg_temp.explained('50'),
  format('named limit | limit "tokens" of 100 per 01:00:00 has no room for job %s, which costs 50: '
    '60 is used | 01:00:00', pg_temp.id('50')), 'explain_job names the limit and its value');
select matches(pg_temp.explained('1'), '^named limit .* costs 50: 60 is used \| t \|',
  'a later job waits for that one');
select matches(pg_temp.explained('2'), 'costs 2: 60 is used, and other queues wait for 50 ',
  'a job of another queue waits in line');

select pg_temp.after(600);
select matches(hint, '^More workers do not help, because limit "tokens" of 100 per 01:00:00 ',
  'a backlog names the limit')
from doctor() where finding = 'backlog' and subject = 'queue "q"';
select is(count(*), 0::bigint, 'a queue that waits in line has a consumer')
from doctor() where finding = 'no live worker';

select pause_limit('tokens', '2 hours');
select matches(pg_temp.explained('50'),
  '^limit paused \| limit "tokens" of 100 per 01:00:00 is paused \| 02:00:00; named limit',
  'a pause comes first if it ends last');
select is(count(*), 0::bigint, 'a pause with an end needs no finding')
from doctor() where finding = 'paused limit';
select pause_limit('tokens');
select is(detail,
  'the limit of 100 per 01:00:00 is paused without end, and holds queue "other" and 1 more',
  'a pause without end is reported')
from doctor() where finding = 'paused limit';

select is(count(*), 0::bigint, 'no job is oversized') from doctor() where finding = 'oversized job';
select set_limit('tokens', 49, '1 hour');
select matches(detail, '^job \d+ costs (50|60), but limit "tokens" is 49 per 01:00:00$',
  'a lower limit makes a job oversized')
from doctor() where finding = 'oversized job';

select set_limit('spare', 1, '1 s');
select is(array_agg(subject), array['limit "spare"'], 'a limit without a queue is reported')
from doctor() where finding = 'unused limit';

select * from finish();
rollback;
