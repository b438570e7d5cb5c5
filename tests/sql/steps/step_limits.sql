-- The limits on all steps and signals of a job.
begin;
set local search_path = pgq_sql, tap, public;
select plan(2);

select create_queue('q', visibility_timeout => '1 hour'), enqueue('q');
select claim('q', 'w');

select throws_ok(
  $$select signal(1, i::text, to_jsonb(repeat('x', 1000000))) from generate_series(1, 17) i$$,
  'JQ007', null, 'large values in all');
select throws_ok(
  $$select save_step(1, 1, i::text) from generate_series(1, 1001) i$$, 'JQ008',
  'the job has too many steps', 'too many steps');

select * from finish();
rollback;
