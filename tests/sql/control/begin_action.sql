-- begin_action and end_action: a key has one first request and one outcome, until it expires.
begin;
set local search_path = pgq_sql, tap, public;
select plan(9);

select is(begin_action('a')::text, '(t,)', 'the first request applies the action');
select is(begin_action('a')::text, '(f,)', 'a repetition has no outcome yet');
select end_action('a');
select is(begin_action('a')::text, '(t,)', 'a request that has failed can be repeated');
select end_action('a', 'first'), end_action('a', 'second'), end_action('a');
select is(begin_action('a')::text, '(f,first)', 'the first outcome stays');

update operator_action set began_at = began_at - interval '23 hours';
select begin_action('b');
select is(begin_action('a')::text, '(f,first)', 'a key is kept for a day');
update operator_action set began_at = began_at - interval '2 hours';
select begin_action('c');
select is(array(select key::text from operator_action order by 1), '{b,c}', 'and then deleted');

select throws_ok($$ select begin_action(null) $$, '22023', null, 'a null key');
select throws_ok($$ select begin_action(repeat('x', 201)) $$, '22023', null, 'a long key');
select throws_ok($$ select end_action(null) $$, '22023', null, 'a null key at the end');

select * from finish();
rollback;
