-- _scan_jobs: reads up to n live, dead and done jobs, and tests each against a filter.
--
-- Notes:  It reads the jobs with the given ids, or the jobs of all queues that follow the id
--         `after`. If both are null, it reads the jobs of the filter's queue, in no particular
--         order. A null n sets no limit. `sources` overrides _filter_sources.
--         The direction in which jobs follow `after` is that of _filter_direction.
--         Jobs that do not match are returned too, so that the caller knows how far the scan got.
--         The private key `also_state` is a second condition like `state`. `outdated` selects
--         the jobs that _reconfigure_batch would change.
--         A name has several queue ids if the queue was dropped and created again.
--         The branches of `stored` have no WHERE clause, which would keep the planner from merging
--         their primary keys. It resolves the conditions on `source` separately for each table.
create or replace function _scan_jobs(
  filter jsonb,
  ids bigint[] default null,
  after bigint default null,
  n integer default null,
  sources text[] default null
)
returns table (job_id bigint, job_state text, matches boolean)
language plpgsql
stable
set search_path from current
set plan_cache_mode = force_generic_plan
set enable_seqscan = off
set enable_bitmapscan = off
set enable_sort = off
set jit = off
as $$
declare
  clock constant timestamptz := _now();
  above constant bigint := case _filter_direction(filter) when 1 then after end;
  below constant bigint := case _filter_direction(filter) when -1 then after end;
  queue_name constant text := filter ->> 'queue';
  queue_ids constant bigint[] := _queue_ids(queue_name);
  only_sources constant text[] := coalesce(sources, _filter_sources(filter));
  states constant jsonb := nullif(filter -> 'state', 'null');
  also_states constant jsonb := nullif(filter -> 'also_state', 'null');
  by_substate constant boolean := states ?| _substate_names();
  payload_has constant jsonb := filter -> 'payload_has';
  argument_paths constant jsonpath[] := case when filter ? 'arguments' then array(
    select _argument_path(a.key, a.value) from jsonb_each_text(filter -> 'arguments') a) end;
  any_argument constant jsonb := case when filter ? 'any_argument'
    then jsonb_build_object('forms', _argument_forms(filter ->> 'any_argument')) end;
  headers_has constant jsonb := filter -> 'headers_has';
  error_has constant text := filter ->> 'error_has';
  only_ids constant bigint[] := _jobs_with_external_id(filter ->> 'external_id');
  listed_ids constant bigint[] := _filter_ids(filter);
  only_key constant text := filter ->> 'dedup_key';
  holders constant bigint[] :=
    case when only_key is not null then _key_holders(only_key, queue_ids) end;
  outdated constant bigint[] :=
    case when filter ? 'outdated' then _outdated_versions(queue_ids) end;
  only_parent constant bigint := (filter ->> 'parent_id')::bigint;
  only_pattern constant text := filter ->> 'error_pattern';
  by_address constant boolean := strpos(only_pattern, '<1 address>') > 0;
  -- A pattern with # in place of its status codes selects the errors with any codes.
  by_status constant boolean :=
    regexp_replace(only_pattern collate "C", '<1 address>|<0 causes>', '', 'g') ~ '[0-9]';
  -- An error with this pattern contains the longest text between the placeholders. Searching for
  -- that text costs a small fraction of computing the error's pattern.
  pattern_text constant text := case when only_pattern is not null then (
    select t
    from regexp_split_to_table(only_pattern collate "C", '#|<1 (address|id)>|: <0 causes>') t
    order by length(t) desc limit 1) end;
  only_reason constant text := filter ->> 'reason';
  only_task constant jsonb := filter -> 'task';
  needed_task constant jsonb := filter -> 'needs_task';
  only_group constant text := filter ->> 'group_key';
  only_worker constant text := filter ->> 'worker';
  older_than constant interval := _fixed_interval((filter ->> 'older_than')::interval);
  newer_than constant interval := _fixed_interval((filter ->> 'newer_than')::interval);
  ended_within constant interval := _fixed_interval((filter ->> 'ended_within')::interval);
begin
  return query
  with stored as not materialized (
    select 'job' as source, j.id, _queue_of(j.lane_id) as queue_id, j.lane_id, true as visible,
      _live_state(j, clock) as state,
      j.worker, j.payload, j.headers, j.last_error, j.group_key, j.enqueued_at, j.parent_id,
      null as reason, j.lease_until, _may_have_substate(j, clock) as may_have_substate,
      j.dedup_key, j.settings, j.attempt, null::timestamptz as ended_at, true as may_run
    from job j
    union all
    select 'dead_job', d.id, d.queue_id, null, true, 'dead',
      d.worker, d.payload, d.headers, d.error, d.group_key, d.enqueued_at, d.parent_id, d.reason,
      null, false, d.dedup_key, d.settings, null, d.dead_at, true
    from dead_job d
    union all
    select 'done_job', d.id, d.queue_id, null, d.keep_until > clock,
      case d.outcome when 'acked' then 'done' else d.outcome end,
      d.worker, d.payload, d.headers, d.last_error, d.group_key, d.enqueued_at, d.parent_id, null,
      null, false, d.dedup_key, d.settings, null, d.done_at,
      -- A redrive restores the jobs that the death has cancelled.
      d.restore_data ? 'cause' and d.keep_until >= _until_cause_ends()
    from done_job d
  ),
  selected as not materialized (
    select s.* from stored s where s.source = any (only_sources)
  ),
  scanned as (
    select s.* from selected s where ids is not null and s.id = any (ids)
    union all
    (select s.* from selected s where above is not null and s.id > above order by s.id limit n)
    union all
    (select s.* from selected s where below is not null and s.id < below order by s.id desc limit n)
    union all
    (select x.*
      from unnest(queue_ids) q (id)
      cross join lateral (
        select s.* from selected s
        where case s.source
          when 'job' then
            s.lane_id between _first_lane(q.id) and _last_lane(q.id) and s.lane_id > 0
          else s.queue_id = q.id
        end
        offset 0
      ) x
      where after is null and ids is null
      limit n)
  )
  select s.id, s.state,
    s.visible
      and (queue_name is null or s.queue_id = any (queue_ids))
      and (states is null or states ? s.state
        or by_substate and s.may_have_substate and (states ? u.substate) is true)
      and (also_states is null or also_states ? s.state
        or s.may_have_substate and (also_states ? u.substate) is true)
      and (only_worker is null or s.worker = only_worker)
      and (only_group is null or s.group_key = only_group collate "C")
      and (older_than is null or clock - s.enqueued_at >= older_than)
      and (newer_than is null or clock - s.enqueued_at < newer_than)
      -- A dead letter was enqueued when its job died. Other live jobs have not ended.
      and (ended_within is null or ended_within
        > clock - coalesce(s.ended_at, case when _is_dead_letter(s.payload) then s.enqueued_at end))
      and (error_has is null or strpos(s.last_error, error_has) > 0
        or s.payload ->> 'schema' = 'pgq_sql.dead-letter.v1'
          and strpos(s.payload ->> 'error', error_has) > 0)
      and (only_ids is null or s.id = any (only_ids))
      and (only_key is null
        or s.dedup_key = only_key collate "C" and (s.source <> 'job' or s.id = any (holders)))
      and (listed_ids is null or s.id = any (listed_ids))
      and (only_parent is null or s.parent_id = only_parent)
      and (only_task is null or only_task = coalesce(s.headers -> 'task',
        case s.payload ->> 'schema'
          when 'pgq_sql.dead-letter.v1' then s.payload -> 'headers' -> 'task'
        end))
      and (needed_task is null or s.may_run and (needed_task = s.headers -> 'task'
        or needed_task = (
          select h.on_failure #> '{headers,task}' from failure_hook h where h.job_id = s.id)
        -- A dead letter and a job in an outbox have the job that they stand for as their payload.
        or (_is_dead_letter(s.payload)
            or s.headers ? 'queue' and s.payload ?& '{id,payload,options}')
          and needed_task in (
            s.payload #> '{headers,task}', s.payload #> '{options,on_failure,headers,task}')))
      and (headers_has is null or s.headers @> headers_has)
      and (payload_has is null or s.payload @> payload_has)
      and (only_reason is null or only_reason = case
        when s.source = 'job' and _is_dead_letter(s.payload) then s.payload ->> 'reason'
        else s.reason
      end)
      -- These come last, because they cost the most.
      and (argument_paths is null or a.arguments @? all (argument_paths))
      -- The depth is that of _argument_path. One comparison of two sequences takes half the time
      -- of a filter expression for each value.
      and (any_argument is null
        or jsonb_path_match(a.arguments, 'lax $.**{0 to 32} == $forms', any_argument))
      and (outdated is null or s.settings = any (outdated)
        or s.source = 'job' and _is_dead_letter(s.payload)
          and _reconfigured_letter(s.payload) is not null)
      and (only_pattern is null or (
        -- A pattern without causes selects all causes. The third form is _unambiguous_pattern's.
        select only_pattern in (p.pattern, _without_causes(p.pattern), p.pattern || ': <0 causes>')
          -- A whole message selects one variant of its pattern.
          or only_pattern = _error_message(e.error)
        from (
          select case
            when s.source = 'dead_job' then coalesce(s.last_error, '')
            when states ? 'retrying' and s.may_have_substate and u.substate = 'retrying'
              then coalesce(_retry_error(s.id, s.lease_until, s.last_error), '')
            when s.source = 'job' and _is_dead_letter(s.payload)
              then coalesce(s.payload ->> 'error', '')
          end
          offset 0
        ) e (error)
        cross join lateral (
          select coalesce(_masked_error(e.error, by_address, by_status), '') offset 0
        ) p (pattern)
        where strpos(e.error collate "C", pattern_text) > 0) is true)
  from scanned s
  -- The other fields of a dead letter, such as job_id and attempt, are not arguments.
  cross join lateral (
    select case when _is_dead_letter(s.payload) then s.payload -> 'payload' else s.payload end
  ) a (arguments)
  -- The common case avoids the call, as in _scan_substates.
  cross join lateral (
    select case when s.attempt > 0 and s.lease_until is null
      and not exists (select from job_step t where t.job_id = s.id and t.depth = 0 offset 0)
    then 'retrying' else _substate(s.id, clock) end
  ) u (substate);
end
$$;
