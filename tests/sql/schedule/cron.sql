-- next_runs: cron syntax, time zones and daylight saving changes.
begin;
set local search_path = pgq_sql, tap, public;
set local timezone = 'UTC';
\ir ../support/helpers.sql
select plan(145);

-- Returns the next run times as local times.
create function pg_temp.runs(cron text, after text, n int default 1, zone text default 'UTC')
returns text language sql as $$
  select string_agg(to_char(run_at at time zone zone, 'YYYY-MM-DD HH24:MI'), ', ' order by run_at)
  from pgq_sql.next_runs(cron, timezone => zone, n => n,
    after => after::timestamp at time zone zone)
$$;

-- 2024-02-28 is a Wednesday of a leap year.
select is(pg_temp.runs(cron, '2024-02-28 12:34', 3), runs, cron)
from (values
  ('* * * * *', '2024-02-28 12:35, 2024-02-28 12:36, 2024-02-28 12:37'),
  ('*/20 * * * *', '2024-02-28 12:40, 2024-02-28 13:00, 2024-02-28 13:20'),
  ('34 12 * * *', '2024-02-29 12:34, 2024-03-01 12:34, 2024-03-02 12:34'),
  ('5,50 23 * * *', '2024-02-28 23:05, 2024-02-28 23:50, 2024-02-29 23:05'),
  ('10-40/15 8 * * *', '2024-02-29 08:10, 2024-02-29 08:25, 2024-02-29 08:40'),
  ('50/4 8 * * *', '2024-02-29 08:50, 2024-02-29 08:54, 2024-02-29 08:58'),
  ('0 */10 * * *', '2024-02-28 20:00, 2024-02-29 00:00, 2024-02-29 10:00'),
  ('0 0 1 * *', '2024-03-01 00:00, 2024-04-01 00:00, 2024-05-01 00:00'),
  ('0 0 31 * *', '2024-03-31 00:00, 2024-05-31 00:00, 2024-07-31 00:00'),
  ('0 0 29 2 *', '2024-02-29 00:00, 2028-02-29 00:00, 2032-02-29 00:00'),
  ('0 0 1 jan,jun-jul *', '2024-06-01 00:00, 2024-07-01 00:00, 2025-01-01 00:00'),
  ('0 0 * * MON-wed', '2024-03-04 00:00, 2024-03-05 00:00, 2024-03-06 00:00'),
  ('0 0 * * fri-sun', '2024-03-01 00:00, 2024-03-02 00:00, 2024-03-03 00:00'),
  ('0 0 * * 7', '2024-03-03 00:00, 2024-03-10 00:00, 2024-03-17 00:00'),
  ('0 0 * * 0', '2024-03-03 00:00, 2024-03-10 00:00, 2024-03-17 00:00'),
  (E'  0\t0  * *\n1 ', '2024-03-04 00:00, 2024-03-11 00:00, 2024-03-18 00:00'),
  -- Either day field may match, unless one starts with a star.
  ('0 0 13 * fri', '2024-03-01 00:00, 2024-03-08 00:00, 2024-03-13 00:00'),
  ('0 0 */2 * fri', '2024-03-01 00:00, 2024-03-15 00:00, 2024-03-29 00:00'),
  ('0 0 1-7 * */7', '2024-03-03 00:00, 2024-04-07 00:00, 2024-05-05 00:00'),
  ('0 0 13 * ?', '2024-03-13 00:00, 2024-04-13 00:00, 2024-05-13 00:00'),
  ('0 0 ? * fri', '2024-03-01 00:00, 2024-03-08 00:00, 2024-03-15 00:00'),
  -- Days that depend on the month.
  ('0 0 L * *', '2024-02-29 00:00, 2024-03-31 00:00, 2024-04-30 00:00'),
  ('0 0 15,l 2 *', '2024-02-29 00:00, 2025-02-15 00:00, 2025-02-28 00:00'),
  ('0 0 LW 3,4,8 *', '2024-03-29 00:00, 2024-04-30 00:00, 2024-08-30 00:00'),
  ('0 0 ? * FRI#2', '2024-03-08 00:00, 2024-04-12 00:00, 2024-05-10 00:00'),
  ('0 0 * * 7#1,friL', '2024-03-03 00:00, 2024-03-29 00:00, 2024-04-07 00:00'),
  ('0 0 * 2 0#5', '2032-02-29 00:00, 2060-02-29 00:00, 2088-02-29 00:00'),
  ('0 0 L * 1L', '2024-02-29 00:00, 2024-03-25 00:00, 2024-03-31 00:00'),
  -- The rarest date.
  ('0 0 29 2 */7', '2032-02-29 00:00, 2060-02-29 00:00, 2088-02-29 00:00'),
  ('@hourly', '2024-02-28 13:00, 2024-02-28 14:00, 2024-02-28 15:00'),
  ('@daily', '2024-02-29 00:00, 2024-03-01 00:00, 2024-03-02 00:00'),
  ('@midnight', '2024-02-29 00:00, 2024-03-01 00:00, 2024-03-02 00:00'),
  ('@weekly', '2024-03-03 00:00, 2024-03-10 00:00, 2024-03-17 00:00'),
  ('@Monthly', '2024-03-01 00:00, 2024-04-01 00:00, 2024-05-01 00:00'),
  ('@yearly', '2025-01-01 00:00, 2026-01-01 00:00, 2027-01-01 00:00'),
  ('@annually', '2025-01-01 00:00, 2026-01-01 00:00, 2027-01-01 00:00')
) v (cron, runs);
select is(
  pg_temp.runs('0 0 29 2 */7', '2184-03-01', 1), '2224-02-29 00:00',
  'finds a match 40 years ahead, across a non-leap century year');
select is(pg_temp.runs(cron, '2024-02-28', 3), null, 'never: ' || cron)
from unnest(array['0 0 30 2 *', '0 0 31 4,6,9,11 *', '* * 31 2 */2']) cron;
select is(
  pg_temp.runs('0 0 30 2 mon', '2024-02-20', 2), '2024-02-26 00:00, 2025-02-03 00:00',
  'the weekday matches even if the day of month never does');

-- Errors name the invalid field.
select is(
  pg_temp.error_of(format('select pgq_sql.next_runs(%L)', cron)),
  '22023 cron expression is not valid: ' || detail, 'rejected: ' || cron)
from (values
  ('60 * * * *', 'minute "60"'),
  ('* 24 * * *', 'hour "24"'),
  ('* * 0 * *', 'day of month "0"'),
  ('* * 32 * *', 'day of month "32"'),
  ('* * * 13 *', 'month "13"'),
  ('* * * mon *', 'month "mon"'),
  ('* * * * 8', 'day of week "8"'),
  ('* * * * jan', 'day of week "jan"'),
  ('* * * * monday', 'day of week "monday"'),
  ('* * 15W * *', 'day of month "15w"'),
  ('* * L-2 * *', 'day of month "l-2"'),
  ('* * L/2 * *', 'day of month "l/2"'),
  ('* * 5#2 * *', 'day of month "5#2"'),
  ('* * * * L', 'day of week "l"'),
  ('* * * * 8L', 'day of week "8l"'),
  ('* * * * 5#0', 'day of week "5#0"'),
  ('* * * * 5#6', 'day of week "5#6"'),
  ('* * * * 1-5#2', 'day of week "1-5#2"'),
  ('* * * * jan#1', 'day of week "jan#1"'),
  ('* * 1,? * *', 'day of month "?"'),
  ('? * * * *', 'minute "?"'),
  ('5-1 * * * *', 'minute "5-1"'),
  ('*-5 * * * *', 'minute "*-5"'),
  ('*/0 * * * *', 'minute "*/0"'),
  ('*/90 * * * *', 'minute "*/90"'),
  ('1,,2 * * * *', 'minute ""'),
  ('-1 * * * *', 'minute "-1"'),
  ('1.5 * * * *', 'minute "1.5"'),
  ('* * * * * *', '"* * * * * *" has 6 fields'),
  ('* * * *', '"* * * *" has 4 fields'),
  ('', '"" has 0 fields'),
  ('@reboot', '"@reboot" has 1 fields')
) v (cron, detail);
select throws_ok(
  $$ select next_runs('* * W * *') $$, '22023', null, 'an invalid expression raises 22023');

create function pg_temp.hint_of(cron text) returns text language plpgsql as $$
declare
  hint text;
begin
  perform pgq_sql.next_runs(cron);
  return 'accepted';
exception when invalid_parameter_value then
  get stacked diagnostics hint = pg_exception_hint;
  return hint;
end
$$;
select alike(pg_temp.hint_of(cron), '%the argument timezone.', 'hint for a zone: ' || cron)
from unnest(array['0 3 * * * Europe/Paris', '0 3 * * * UTC', '@daily America/New_York',
  'CRON_TZ=Europe/Paris 0 3 * * *', 'TZ=UTC @daily']) cron;
select alike(pg_temp.hint_of(cron), 'Use five fields%', 'hint without a zone: ' || left(cron, 30))
from unnest(array['0 0 3 * * *', '0 0 3 * * mon', '0 0 3 * * 1', '0 0 3 * * */2', '0 3 * * ? 2030',
  '', '0 3 * * * ' || repeat('x', 1000)]) cron;

-- Abbreviations and POSIX specifications are not zone names.
select is(pg_temp.error_of(format('select pgq_sql.next_runs(''@daily'', timezone => %L)', zone)),
  format('22023 no such time zone: timezone "%s"', zone), 'invalid zone: ' || zone)
from unnest(array['Europe/Atlantis', 'CEST', 'EDT', 'PST', '', 'Berlin/Mitte7', '+02:00', 'utc+1',
  'Europe/Berlin; drop', ':UTC', 'Europe', 'zone.tab', '../zoneinfo/UTC']) zone;
select is(pg_temp.error_of(format('select pgq_sql.next_runs(''@daily'', timezone => %L)', zone)),
  'accepted', 'valid zone: ' || zone)
from unnest(array['UTC', 'Etc/UTC', 'Etc/GMT-14', 'America/Port-au-Prince',
  'America/Argentina/Buenos_Aires', 'America/North_Dakota/New_Salem', 'utc', 'etc/gmt+5']) zone;
select is(
  (select run_at from next_runs('@daily', timezone => 'Etc/GMT+05', n => 1, after => '2024-07-01')),
  '2024-07-01 05:00', 'an offset that release 0001 accepts keeps its meaning');

-- The TimeZone setting never reads a name such as CET as an abbreviation.
create function pg_temp.noon(day date, zone text)
returns timestamptz language plpgsql set timezone = 'UTC' as $$
begin
  perform set_config('timezone', zone, true);
  return day + time '12:00';
end
$$;
-- In this set, EST is ten hours ahead of UTC.
set local timezone_abbreviations = 'Australia';
select is_empty(
  $$
    select spelling, day
    from pg_timezone_names, unnest('{2024-01-15, 2024-07-15}'::date[]) day,
      pg_temp.noon(day, name) noon, unnest(array[name, lower(name), upper(name)]) spelling
    -- Some systems have a copy of every zone under posix/.
    where (name !~ '^posix/' or name = 'posix/Europe/Berlin') and noon is distinct from (
      select run_at
      from next_runs('0 12 * * *', timezone => spelling, n => 1, after => noon - interval '3 h'))
  $$,
  'every zone has its own offsets, in any letter case');
select is(
  _parse_cron('0 0 1,31 * 5-7'), '{1, 1, 2147483650, 8190, 97, 1, 0}',
  'the stored form is that of release 0001');

-- Clocks move forward: Berlin from 02:00 to 03:00, Lord Howe from 02:00 to 02:30, Havana at
-- midnight, and Samoa by a whole day.
select is(pg_temp.runs(cron, after, 3, zone), runs, format('forward: %s in %s', cron, zone))
from (values
  ('30 2 * * *', '2024-03-30 12:00', 'Europe/Berlin',
    '2024-03-31 03:00, 2024-04-01 02:30, 2024-04-02 02:30'),
  ('0,30 2,4 * * *', '2024-03-31 01:00', 'Europe/Berlin',
    '2024-03-31 03:00, 2024-03-31 04:00, 2024-03-31 04:30'),
  ('30 2,3 * * *', '2024-03-31 01:00', 'Europe/Berlin',
    '2024-03-31 03:00, 2024-03-31 03:30, 2024-04-01 02:30'),
  ('*/20 2 * * *', '2024-03-31 01:00', 'Europe/Berlin',
    '2024-03-31 03:00, 2024-04-01 02:00, 2024-04-01 02:20'),
  ('0 */2 * * *', '2024-03-30 23:30', 'Europe/Berlin',
    '2024-03-31 00:00, 2024-03-31 03:00, 2024-03-31 04:00'),
  ('30 * * * *', '2024-03-31 01:00', 'Europe/Berlin',
    '2024-03-31 01:30, 2024-03-31 03:30, 2024-03-31 04:30'),
  ('*/30 * * * *', '2024-03-31 01:15', 'Europe/Berlin',
    '2024-03-31 01:30, 2024-03-31 03:00, 2024-03-31 03:30'),
  ('15 2 * * *', '2024-10-06 00:00', 'Australia/Lord_Howe',
    '2024-10-06 02:30, 2024-10-07 02:15, 2024-10-08 02:15'),
  ('45 2 * * *', '2024-10-06 00:00', 'Australia/Lord_Howe',
    '2024-10-06 02:45, 2024-10-07 02:45, 2024-10-08 02:45'),
  ('0 0 * * *', '2024-03-09 12:00', 'America/Havana',
    '2024-03-10 01:00, 2024-03-11 00:00, 2024-03-12 00:00'),
  ('0 12 * * *', '2011-12-28 18:00', 'Pacific/Apia',
    '2011-12-29 12:00, 2011-12-31 00:00, 2011-12-31 12:00')
) v (cron, after, zone, runs);

-- Clocks move back: Berlin from 03:00 to 02:00, Lord Howe from 02:00 to 01:30. Results are in UTC
-- because local times are ambiguous.
create function pg_temp.utc_runs(cron text, after text, n int, zone text)
returns text language sql as $$
  select string_agg(to_char(run_at, 'DD HH24:MI'), ', ' order by run_at)
  from pgq_sql.next_runs(cron, timezone => zone, n => n, after => (after || '+00')::timestamptz)
$$;
select is(pg_temp.utc_runs(cron, after, 4, zone), runs, format('back: %s in %s', cron, zone))
from (values
  ('30 2 * * *', '2024-10-26 12:00', 'Europe/Berlin', '27 00:30, 28 01:30, 29 01:30, 30 01:30'),
  ('0 */2 * * *', '2024-10-26 22:00', 'Europe/Berlin', '27 00:00, 27 03:00, 27 05:00, 27 07:00'),
  ('30 * * * *', '2024-10-27 00:00', 'Europe/Berlin', '27 00:30, 27 01:30, 27 02:30, 27 03:30'),
  ('*/30 2 * * *', '2024-10-27 00:00', 'Europe/Berlin', '27 00:30, 27 01:00, 27 01:30, 28 01:00'),
  ('*/30 2 27 10 *', '2024-10-27 00:40', 'Europe/Berlin', '27 01:00, 27 01:30, 27 01:00, 27 01:30'),
  ('0,30 2 * * *', '2024-10-27 01:10', 'Europe/Berlin', '28 01:00, 28 01:30, 29 01:00, 29 01:30'),
  ('45 1 * * *', '2024-04-06 12:00', 'Australia/Lord_Howe',
    '06 14:45, 07 15:15, 08 15:15, 09 15:15'),
  ('45 * * * *', '2024-04-06 14:00', 'Australia/Lord_Howe',
    '06 14:45, 06 15:15, 06 16:15, 06 17:15'),
  -- From 00:01 to 23:01 of the day before.
  ('0 0 * * *', '2010-11-06 12:00', 'America/St_Johns', '07 02:30, 08 03:30, 09 03:30, 10 03:30'),
  ('30 23 * * *', '2010-11-06 12:00', 'America/St_Johns', '07 02:00, 08 03:00, 09 03:00, 10 03:00')
) v (cron, after, zone, runs);

-- Intervals do not depend on a time zone.
select is(
  (select string_agg(to_char(run_at, 'DD HH24:MI:SS'), ', ')
   from next_runs(every => '90 min', n => 3, after => '2024-03-31 00:10+00')),
  '31 01:30:00, 31 03:00:00, 31 04:30:00', 'every counts from 1970-01-01 UTC');
select is(
  (select string_agg(to_char(run_at, 'DD HH24:MI:SS.MS'), ', ')
   from next_runs(every => '1.5 s', n => 2, after => '2024-03-31 00:00:01.5+00')),
  '31 00:00:03.000, 31 00:00:04.500', 'every accepts fractional seconds');
select is(pg_temp.error_of('select pgq_sql.next_runs(' || arguments || ')'), '22023 ' || expected, arguments)
from (values
  ('', 'either cron or every must be given'),
  ('''@daily'', ''1 h''', 'either cron or every must be given'),
  ('every => ''0.9 s''', 'every must be at least one second: every = 00:00:00.9'),
  ('every => ''1 mon -30 days''', 'every must be at least one second: every = 1 mon -30 days'),
  ('every => ''300 years''', 'every is out of range: every = 300 years'),
  ('every => ''1 day'', timezone => ''Europe/Berlin''', 'timezone is not allowed with every'),
  ('''@daily'', n => -1', 'n is out of range: n = -1'),
  ('''@daily'', n => 1001', 'n is out of range: n = 1001'),
  ('''@daily'', n => null', 'n is out of range: n = '),
  ('''@daily'', after => ''infinity''', 'after is out of range: after = infinity')
) v (arguments, expected);
select is_empty($$ select next_runs('@daily', n => 0) $$, 'n = 0 returns no rows');
select ok(
  (select min(run_at) > now() and count(*) = 10 from next_runs('* * * * *')),
  'the default is ten runs after now');

select * from finish();
rollback;
