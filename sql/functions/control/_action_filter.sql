-- _action_filter: validates an action and its filter. Returns the filter, restricted to the states
-- that the action applies to, for replay to dead letters, and for reconfigure to outdated jobs.
--
-- Raises: as _check_job_filter; 22023 for an unknown action, an empty filter, another state, or
--         a condition of replay that payload_has would replace.
create or replace function _action_filter(action text, filter jsonb)
returns jsonb
language plpgsql
stable
set search_path from current
as $$
declare
  states constant jsonb := '{
    "cancel": ["ready", "scheduled", "waiting", "suspended", "running"],
    "promote": ["scheduled"],
    "reschedule": ["ready", "scheduled", "waiting", "suspended"],
    "suspend": ["ready", "scheduled", "waiting"],
    "resume": ["suspended"],
    "reconfigure": ["ready", "scheduled", "waiting", "suspended", "running", "dead"],
    "restore": ["cancelled"],
    "redrive": ["dead"],
    "replay": ["ready"],
    "discard": ["dead"]
  }'::jsonb;
  valid constant jsonb := (states -> action)
    || case when states -> action ? 'scheduled' then to_jsonb(_substate_names()) else '[]' end;
begin
  perform _check_choice('action', coalesce(action, ''), array(select jsonb_object_keys(states)));
  perform _check_job_filter(filter);
  if '{}' in (filter, filter -> 'payload_has', filter -> 'headers_has') then
    raise exception 'filter, payload_has and headers_has must not be empty objects'
      using errcode = '22023', hint = 'To select the jobs of all queues, set older_than to "0".';
  end if;
  if not valid @> (filter -> 'state') then
    raise exception 'cannot % jobs in state %', action, filter -> 'state'
      using errcode = '22023', hint = format('Valid states are: %s.', valid);
  end if;
  if action = 'replay' then
    -- The group and the headers of the job that died are in the payload of its dead letter.
    if jsonb_typeof(filter #> '{payload_has,headers}') = 'object'
      and jsonb_typeof(filter -> 'headers_has') = 'object'
    then
      -- Both keys have conditions on the headers, and all of them apply.
      filter := jsonb_set(filter, '{payload_has,headers}',
        (filter -> 'headers_has') || (filter #> '{payload_has,headers}'));
    end if;
    if not filter #> '{payload_has,group_key}' @> (filter -> 'group_key')
      or not filter #> '{payload_has,headers}' @> (filter -> 'headers_has')
    then
      raise exception 'payload_has must not give other values for group_key or headers_has'
        using errcode = '22023', hint = 'Give each condition in only one filter key.';
    end if;
    filter := filter - '{group_key,headers_has}'::text[] || jsonb_build_object('payload_has',
      (select jsonb_object_agg(k.name, k.value)
        from (
          values ('schema', jsonb '"pgq_sql.dead-letter.v1"'), ('group_key', filter -> 'group_key'),
            ('headers', filter -> 'headers_has')
        ) k (name, value)
        where k.value is not null)
      || coalesce(filter -> 'payload_has', '{}'));
  end if;
  if action = 'reconfigure' then
    filter := filter || '{"outdated": true}';
  end if;
  if action = 'promote' and filter -> 'state' ? 'retrying' then
    filter := filter || '{"also_state": "scheduled"}';
  end if;
  return jsonb_build_object('state', states -> action) || filter;
end
$$;
