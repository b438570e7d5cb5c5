-- group_settings: the groups that are paused or have limits of their own.
create or replace view group_settings as
select q.name as queue, s.group_key, s.group_limit, s.rate_limit, s.rate_interval,
  coalesce(s.paused_until > c.clock, false) as paused,
  case when s.paused_until > c.clock then nullif(s.paused_until, 'infinity') end as paused_until
from group_setting s
join queue q on q.id = s.queue_id and q.current
cross join (select _now() as clock offset 0) c
where s.paused_until > c.clock or num_nonnulls(s.group_limit, s.rate_limit, s.rate_interval) > 0;

comment on view group_settings is 'The groups that are paused or have limits of their own.';
comment on column group_settings.queue is 'Queue name.';
comment on column group_settings.group_key is 'Key of the group.';
comment on column group_settings.group_limit is
  'Maximum number of running jobs, or null if the queue''s group_limit applies.';
comment on column group_settings.rate_limit is
  'Maximum number of attempts that start in any rate_interval, or null if the queue option '
  'group_rate_limit applies.';
comment on column group_settings.rate_interval is
  'Length of the window for the rate, or null if the queue option group_rate_interval applies.';
comment on column group_settings.paused is 'Whether the group is paused now.';
comment on column group_settings.paused_until is
  'End of the pause. Null if the group is not paused or the pause has no end.';
