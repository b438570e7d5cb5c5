-- An UPDATE of the view schedules sets the next tick, keeps the options and rejects invalid values.
select pgq_sql.create_queue('reports');
select pgq_sql.schedule(
  'digest', 'reports', cron => '0 8 * * *', options => '{"max_run_time": "5 min"}');
set timezone = 'UTC';

do $$
declare
  rejected boolean := false;
begin
  update pgq_sql.schedules set cron = '30 9 * * *';
  assert (select next_run_at::time = '09:30' from pgq_sql.schedules);
  update pgq_sql.schedules set timezone = 'Asia/Tokyo';
  assert (select next_run_at::time = '00:30' from pgq_sql.schedules);

  update pgq_sql.schedules set paused = true;
  assert (select next_run_at is null from pgq_sql.schedules);
  update pgq_sql.schedules set paused = false, name = 'summary';
  assert (select next_run_at > now() from pgq_sql.schedules);
  assert exists (
    select from pgq_sql.schedule_options where schedule = 'summary' and name = 'max_run_time');

  begin
    update pgq_sql.schedules set cron = 'every morning';
  exception when others then
    rejected := true;
  end;
  assert rejected;
end $$;
