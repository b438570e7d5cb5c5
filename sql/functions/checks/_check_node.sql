-- _check_node: validates the structure of one node of a job tree.
--
-- Raises: 22023; JQ005 unknown key.
create or replace function _check_node(node jsonb, depth integer, max_depth integer)
returns void
language plpgsql
stable
set search_path from current
as $$
declare
  key text;
begin
  if jsonb_typeof(node) is distinct from 'object' then
    raise exception 'a job must be a JSON object' using errcode = '22023';
  end if;
  if jsonb_typeof(node -> 'children') <> 'array' then
    raise exception 'children must be a JSON array' using errcode = '22023';
  end if;
  if depth > max_depth then
    raise exception 'the tree is too deep'
      using errcode = '22023',
        hint = format('max_depth allows %s levels below the root.', max_depth);
  end if;
  select k into key
  from jsonb_object_keys(node) k
  where k <> all ('{
    queue,payload,priority,delay,run_at,max_attempts,visibility_timeout,expires_in,retry_backoff,
    retry_factor,retry_delay,retry_max_delay,retry_jitter,group_key,dedup_key,dedup_mode,dedup_for,
    dedup_max_wait,depends_on,on_dead,headers,options,children}')
    and (k <> 'parent_id' or depth > 0)
  limit 1;
  if found then
    raise exception 'unknown option'
      using errcode = 'JQ005',
        detail = format('option "%s"', left(key, 200)),
        hint = concat_ws(' ', _setting_hint(key),
          'A node accepts children and the arguments of enqueue. Only the root accepts parent_id.');
  end if;
end
$$;
