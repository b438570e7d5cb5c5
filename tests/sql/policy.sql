-- Policies: how many jobs of one key a queue lets in, and how many run.
begin;
set local search_path = pgq_sql, tap, public;
\ir support/clock.sql
select plan(58);

-- Outcomes of calls, what a claim takes, and ends of what runs, by payload.
create function pg_temp.put(queue text, payload text, key text default null, mode text default null)
returns text
language sql
as $$
  select outcome from enqueue(queue, to_jsonb(payload), dedup_key => key, dedup_mode => mode)
$$;
create function pg_temp.take(queue text)
returns text
language sql
as $$
  select coalesce(string_agg(c.payload #>> '{}', ' ' order by c.job_id), '') from claim(queue, 'w', 10) c
$$;
create function pg_temp.ended(payload text, what text default 'ack')
returns text
language plpgsql
as $$
declare
  told text;
begin
  execute format(
    'select (%I(job_id, token)) from jobs where payload = to_jsonb(%L::text) and state = ''running''',
    what, payload) into told;
  return told;
end
$$;

-- standard: only who gives a key is deduplicated.
select create_queue('standard');
select is(pg_temp.put('standard', 'a') || pg_temp.put('standard', 'b'), 'insertedinserted', 'all come in');
select is(pg_temp.take('standard'), 'a b', 'and run');

-- short: one that has not begun.
select create_queue('short', policy => 'short', retry_delay => '0');
select is(pg_temp.put('short', 'a'), 'inserted', 'short: one');
select is(pg_temp.put('short', 'b'), 'existing', 'no second');
select is(pg_temp.put('short', 'k', 'k'), 'inserted', 'another key counts apart');
select is(pg_temp.put('short', 'l', 'k'), 'existing', 'each by itself');
select is(pg_temp.put('short', 'a2', mode => null), 'existing', 'still not');
select is(pg_temp.take('short'), 'a k', 'both begin');
select is(pg_temp.put('short', 'c'), 'inserted', 'then the next one may wait');
select is(pg_temp.put('short', 'd'), 'existing', 'but one');
select is(pg_temp.take('short'), 'c', 'any number runs');
select is(pg_temp.put('short', 'e'), 'inserted', 'again one waits');
select is(pg_temp.ended('a', 'retry'), 'retried', 'one fails');
select is(pg_temp.put('short', 'f'), 'existing', 'which changes nothing');
select is(pg_temp.take('short'), 'a e', 'both go on');
select is(pg_temp.put('short', 'g'), 'inserted', 'and one waits');
select is(pg_temp.put('short', 'h', 'k'), 'inserted', 'of each key');
select is(pg_temp.put('short', 'i', 'k', 'replace'), 'replaced', 'or the latest');

-- singleton: one that runs.
select create_queue('singleton', policy => 'singleton', retry_delay => '0');
select is(pg_temp.put('singleton', x), 'inserted', 'singleton: ' || x || ' comes in')
from unnest(array['a', 'b', 'c']) x;
select is(pg_temp.put('singleton', 'k1', 'k'), 'inserted', 'so does one with a key');
select is(pg_temp.put('singleton', 'k2', 'k'), 'inserted', 'and another one with it');
select is(pg_temp.take('singleton'), 'a k1', 'one of each runs');
select is(pg_temp.take('singleton'), '', 'and no more');
select is(pg_temp.ended('a', 'retry') || pg_temp.take('singleton'), 'retrieda', 'not while one is retried');
select is(pg_temp.ended('a') || pg_temp.take('singleton'), 'ackedb', 'then the next');
select is(pg_temp.ended('b', 'dead_letter') || pg_temp.take('singleton'), 'deadc', 'and the next');
select isnt_empty($$ select * from redrive(queue => 'singleton') $$, 'one comes back from the dead');
select is(pg_temp.take('singleton'), '', 'and waits');
select is(pg_temp.ended('c') || pg_temp.take('singleton'), 'ackedb', 'until it may run');
select throws_ok($$ select enqueue('singleton', dedup_key => 'k', dedup_mode => 'replace') $$, '22023',
  'dedup_mode and dedup_for are not allowed with queue policy "singleton"', 'a dedup_mode makes no sense there');

-- stately: one of each.
select create_queue('stately', policy => 'stately', retry_delay => '0');
select is(pg_temp.put('stately', 'a') || pg_temp.put('stately', 'b'), 'insertedexisting', 'stately: one waits');
select is(pg_temp.take('stately'), 'a', 'it runs');
select is(pg_temp.put('stately', 'c') || pg_temp.put('stately', 'd'), 'insertedexisting', 'one waits again');
select is(pg_temp.take('stately'), '', 'until the first has ended');
select is(pg_temp.ended('a', 'retry') || pg_temp.take('stately'), 'retrieda', 'for good');
select is(pg_temp.put('stately', 'e'), 'existing', 'one waits, still');
select is(pg_temp.ended('a') || pg_temp.take('stately'), 'ackedc', 'then it runs');

-- exclusive: one.
select create_queue('exclusive', policy => 'exclusive', max_attempts => 1);
select is(pg_temp.put('exclusive', 'a') || pg_temp.put('exclusive', 'b'), 'insertedexisting',
  'exclusive: one');
select is(pg_temp.take('exclusive'), 'a', 'it runs');
select is(pg_temp.put('exclusive', 'c'), 'existing', 'no other while it does');
select is(pg_temp.ended('a', 'retry') || pg_temp.put('exclusive', 'd'), 'deadinserted', 'then the next');
select isnt_empty($$ select * from redrive(queue => 'exclusive') $$, 'the dead one comes back');
select is(pg_temp.take('exclusive'), 'a', 'they run one after the other');
select is(pg_temp.take('exclusive') || pg_temp.ended('a') || pg_temp.take('exclusive'), 'ackedd',
  'all the same');

-- Many at once.
select is(
  (select string_agg(outcome, ' ' order by ordinal) from enqueue_many('exclusive',
    array['1', '2', '3']::jsonb[], dedup_keys => array[null, 'x', 'x'])),
  'existing inserted existing', 'enqueue_many: exclusive');
select is(
  (select string_agg(outcome, ' ' order by ordinal) from enqueue_many('stately',
    array['1', '2', '3']::jsonb[])), 'inserted existing existing', 'stately, while one runs');
select is(
  (select string_agg(outcome, ' ' order by ordinal) from enqueue_many('singleton',
    array['"m"', '"n"', '"o"']::jsonb[], dedup_keys => array['m', 'm', null])),
  'inserted inserted inserted', 'singleton');
select is(pg_temp.take('singleton'), 'm', 'of which one runs');

-- What is refused.
select throws_ok(format('select %s', call), '22023', message, message)
from (
  values
    ('create_queue(''x'', policy => ''none'')', 'unknown policy'),
    ('create_queue(''x'', policy => ''stately'', group_limit => 2)',
      'group_limit must be 1 with queue policy "stately"'),
    ('enqueue(''short'', group_key => ''g'')', 'group_key is not allowed with queue policy "short"'),
    ('enqueue_many(''short'', array[''1'']::jsonb[], group_keys => array[''g''])',
      'group_key is not allowed with queue policy "short"')
) x (call, message);

-- A window goes with a policy.
select is(
  (select string_agg((enqueue('short', dedup_key => 'w', dedup_for => '1 min')).outcome, ' ')
    from generate_series(1, 2)), 'inserted existing', 'a window');
select pg_temp.take('short');
select is((enqueue('short', dedup_key => 'w', dedup_for => '1 min')).outcome, 'existing',
  'holds though its job has begun');
select set_config('test.ahead', '61 s', true);
select is((enqueue('short', dedup_key => 'w', dedup_for => '1 min')).outcome, 'inserted',
  'until it is over');

select enqueue_many('singleton', '{7}', dedup_keys => '{linked}', on_dead => 'run');
select is(
  (select group_key from jobs where payload = '7'), 'linked',
  'singleton: a batch with link options is still grouped by key');

select * from finish();
rollback;
