-- schedule_options: the job options that are set on each schedule.
create or replace view schedule_options as
select o.schedule, e.key as name, e.value
from schedule_option o
cross join lateral jsonb_each(o.options) e
-- A DELETE on the view schedules leaves the options behind.
where exists (select from schedule s where s.name = o.schedule);

comment on view schedule_options is
  'The options that a schedule gives its jobs, one row per schedule and option.';
comment on column schedule_options.schedule is 'Schedule name.';
comment on column schedule_options.name is
  'Name of an option of enqueue. retry_for is stored as the retry settings of the view schedules.';
comment on column schedule_options.value is 'Value of the option.';
