-- Named limits in export_jobs and import_jobs.
begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(37);

select set_limit('src/tokens', 100, '1 hour'), set_limit('src/calls', 9, '1 min'),
  set_limit('src/letters', 1, '1 s'), set_limit('src/other', 1, '1 s');
select create_queue('src.dead', options => '{"limits": ["src/letters"]}');
select create_queue('src.q', dead_letter_queue => 'src.dead',
  options => '{"limits": ["src/calls", "src/tokens"]}');
select create_queue('src.sibling', options => '{"limits": ["src/tokens"]}');
select create_queue('src.plain'), create_queue('src.other', options => '{"limits": ["src/other"]}');
select enqueue('src.sibling', '"spent"', headers => '{"cost": {"src/tokens": 60}}');
select pg_temp.take('src.sibling');
select enqueue('src.q', to_jsonb(p), headers => '{"cost": {"src/tokens": 30}}')
from unnest('{first,second}'::text[]) p;
select pause_limit('src/calls', '10 min'), pause_limit('src/letters');
create temp table exported as select * from export_jobs('{src.q}') with ordinality e (line, number);

-- Returns the export with another prefix in its names, and `edit` merged into the records of a type.
create function pg_temp.lines(prefix text, type text default null, edit jsonb default null)
returns text[] language sql as $$
  select array_agg(case when r ->> 'type' = type then r || edit else r end::text order by number)
  from exported, cast(replace(line, '"src', '"' || prefix) as jsonb) r
$$;
create function pg_temp.import(prefix text, type text default null, edit jsonb default null)
returns text language sql as $$
  select pg_temp.error_of(format('select import_jobs(%L)', pg_temp.lines(prefix, type, edit)))
$$;
create function pg_temp.limits(prefix text) returns setof jsonb language sql as $$
  select to_jsonb(l) - '{name,queues,waiting}'::text[]
  from named_limits l
  where starts_with(name, prefix) and name <> 'src/other'
  order by name
$$;
create function pg_temp.exported_limits(queue text) returns setof jsonb language sql as $$
  select r from export_jobs(array[queue]) line, cast(line as jsonb) r
  where r ->> 'type' = 'named_limit'
$$;

select results_eq($$ select r ->> 'name' from pg_temp.exported_limits('src.q') r $$,
  '{src/calls,src/letters,src/tokens}'::text[], 'an export has the limits of the queues it describes');
select is_empty($$ select pg_temp.exported_limits('src.plain') $$, 'and no others');

-- Invalid input.
select matches(pg_temp.import('bad', 'named_limit', edit::jsonb), '^22023 line \d+: .*' || message,
  edit)
from (values
  ('{"name": null}', 'field "name" is missing'),
  ('{"name": "same"}', 'the record repeats line'),
  ('{"amount": 0}', 'amount'),
  ('{"amount": 1.5}', 'invalid input syntax'),
  ('{"per": "PT0S"}', 'per'),
  ('{"paused_until": "soon"}', 'invalid input syntax'),
  ('{"line": []}', 'unknown field "line"'),
  ('{"started_at": ["2020-01-01Z"], "costs": [-1]}', 'field "costs"'),
  ('{"started_at": ["2020-01-01Z"], "costs": [null]}', 'field "costs"'),
  ('{"started_at": ["2020-01-01Z"], "costs": [[1]]}', 'field "costs"'),
  ('{"started_at": ["2020-01-01Z"], "costs": [9223372036854775807]}', 'field "costs"'),
  ('{"started_at": ["2020-01-01Z"], "costs": null}', 'field "started_at"'),
  ('{"started_at": null, "costs": [1]}', 'field "started_at"'),
  ('{"started_at": ["infinity"], "costs": [1]}', 'field "started_at"'),
  ('{"started_at": ["2020-01-02Z", "2020-01-01Z"], "costs": [1, 1]}', 'field "started_at"')
) v (edit, message);
select matches(
  pg_temp.error_of(format('select import_jobs(%L)',
    array(select replace(line, 'bad/calls', 'a b') from unnest(pg_temp.lines('bad')) line))),
  '^22023 line 2: limit name is not valid', 'an invalid name is rejected');
select matches(pg_temp.import('bad', 'queue', '{"options": {"limits": ["absent"]}}'),
  '^22023 line \d+: no named_limit record matches', 'a queue needs the records of its limits');
select matches(pg_temp.import('bad', 'queue', '{"options": {"limits": "bad/calls"}}'),
  '^22023 line \d+: .*limits', 'and an option of the right form');

-- New limits.
select is((select count from import_jobs(pg_temp.lines('new')) where item = 'named_limit'), 3::bigint,
  'an import counts the limits');
select results_eq($$ select pg_temp.limits('new') $$, $$ select pg_temp.limits('src') $$,
  'they keep their values, pauses and use');
select is((select queues from named_limits where name = 'new/tokens'), '{new.q}',
  'the new queue uses them');
select is(pg_temp.take('new.q'), '', 'the pause holds its jobs');

-- Existing limits and queues.
select set_limit('old/tokens', 60, '1 day'), set_limit('old/calls', 2, '1 day');
select is(pg_temp.import('old'), 'accepted', 'an import accepts existing limits');
select results_eq(
  $$ select amount, used, paused from named_limits where per = '1 day' order by name $$,
  $$ values (2::bigint, 0::bigint, false), (60, 0, false) $$, 'and changes nothing of them');
select create_queue('bare.q');
select is(pg_temp.import('bare'), 'accepted', 'an existing queue may lack the limits');
select is(pg_temp.take('bare.q'), 'first second', 'and keeps its settings');

select is(pg_temp.import('odd', 'job', '{"headers": {"cost": {"absent": "x"}}}'), 'accepted',
  'no job is rejected for its cost');
select is(
  pg_temp.import('ahead', 'named_limit', '{"started_at": ["2999-01-01Z"], "costs": [1]}'),
  'accepted', 'the clock of the source may be ahead');

select set_config('test.ahead', '11 min', true);
select is(pg_temp.take('new.q'), 'first', 'after the pause, the starts of all queues still count');
select set_config('test.ahead', '61 min', true);
select pg_temp.settle('ack', 'first');
select matches(pg_temp.take('new.q'), 'second', 'until they leave the window');
select is((select sum(used) from named_limits where starts_with(name, 'ahead')), 0::numeric,
  'a start in the future counts from the import');
select is((select paused from named_limits where name = 'new/letters'), true,
  'a pause without an end stays');
select is_empty(
  $$ select from pg_temp.exported_limits('src.sibling') r where r ?| '{started_at,costs}' $$,
  'an export omits starts that no longer count');
select is((select count(*) from pg_temp.exported_limits('src.q') r where r ? 'paused_until'),
  1::bigint, 'and pauses that have ended');

-- A move.
select throws_ok($$ select _check_move('{src.q,src.dead}') $$, 'JQ004',
  'cannot move a queue apart from the other queues of its limit');

select * from finish();
rollback;
