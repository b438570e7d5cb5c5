-- alter_group_limits: changes some limits of a group, and keeps the others.

-- The assertion about this transaction is in the next one, which has the plan.
begin isolation level repeatable read;
set local search_path = pgq_sql, tap, public;
\ir ../support/helpers.sql
select create_queue('q');
select pg_temp.error_of($$select alter_group_limits('q', 'a', 2)$$) as isolation_error \gset
rollback;

begin;
set local search_path = pgq_sql, tap, public;
\ir ../support/frozen_clock.sql
\ir ../support/helpers.sql
select plan(23);

create function pg_temp.settings() returns text language sql as $$
  select row(group_limit, rate_limit, rate_interval, paused)::text
  from group_settings
  where queue = 'q' and group_key = 'a'
$$;
select create_queue('q'), create_queue('other'), create_queue('serial', policy => 'singleton');
select set_group_limits('q', 'b', 9, 9, '9 s'), set_group_limits('other', 'a', 8, 8, '8 s');

select is(alter_group_limits('q', 'a'), false, 'a call without limits changes nothing');
select is(alter_group_limits('q', 'a', rate_limit => 5), true, 'the first limit of a group');
select is(pg_temp.settings(), '(,5,,f)', 'the limits of other groups and queues are not copied');
select alter_group_limits('q', 'a', rate_interval => '1 min'), alter_group_limits('q', 'a', 2);
select is(pg_temp.settings(), '(2,5,00:01:00,f)', 'each call keeps the other limits');
select is(alter_group_limits('q', 'a', 2, reset => null), false, 'the same value');

select is(alter_group_limits('q', 'a', reset => '{rate_limit}'), true, 'reset');
select is(pg_temp.settings(), '(2,,00:01:00,f)', 'it removes only that limit');
select alter_group_limits('q', 'a', 3, reset => '{group_limit,rate_interval}');
select is(pg_temp.settings(), '(3,,,f)', 'a limit that is reset and given gets the value');
select pause_group('q', 'a');
select is(alter_group_limits('q', 'a', reset => '{group_limit}'), true, 'the last limit');
select is(pg_temp.settings(), '(,,,t)', 'the pause stays');
select is(alter_group_limits('q', 'a', reset => '{group_limit}'), false, 'nothing left to remove');

select pg_temp.put_group('c1 c2 c3', 'c');
select is(pg_temp.take(), 'c1', 'the queue''s limit applies');
select alter_group_limits('q', 'c', group_limit => 2);
select is(pg_temp.take(), 'c2', 'a higher limit starts a waiting job');

select alike(:'isolation_error'::text, '25001 %alter_group_limits%', 'above READ COMMITTED');
select throws_ok($$select alter_group_limits('missing', 'a', 2)$$, 'JQ001');
select throws_ok($$select alter_group_limits('q', null, 2)$$, '22023');
select throws_ok($$select alter_group_limits('q', 'a', 0)$$, '22023');
select throws_ok($$select alter_group_limits('q', 'a', rate_limit => 0)$$, '22023');
select throws_ok($$select alter_group_limits('q', 'a', rate_interval => '0')$$, '22023');
select throws_ok($$select alter_group_limits('serial', 'a', 2)$$, '22023');
select throws_ok($$select alter_group_limits('q', 'a', reset => '{paused}')$$, '22023',
  'no such limit');
select throws_ok($$select alter_group_limits('q', 'a', reset => '{null}')$$, '22023',
  'no such limit');

select enqueue('other', group_key => 'a'), pause_group('other', 'a');
select lives_ok(
  $$select alter_group_limits(n.queue, n.key, 3), resume_group(n.queue, n.key),
      largest_groups(n.queue)
    from (values ('other' collate "POSIX", 'a' collate "POSIX")) n (queue, key)$$,
  'names from columns with their own collation');

select * from finish();
rollback;
