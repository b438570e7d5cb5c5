-- _conninfo: returns the connection string with which the current role reaches a shard.
-- PL/Proxy ignores connect_timeout, so TCP settings limit the wait for a host that does not answer.
create or replace function _conninfo(shard integer)
returns text
language plpgsql
stable
set search_path from current
as $$
declare
  result constant text := (
    select l.conninfo || ' ' || l.credentials from _login l where l.number = shard);
begin
  if result is null then
    raise exception 'the router has no shard %', shard
      using errcode = '22023', hint = 'Add it with pgq router add-shard.';
  end if;
  return 'application_name=pgq-router tcp_user_timeout=10000 keepalives_idle=5 '
    'keepalives_interval=2 ' || result;
end
$$;

-- _handle_error: raises an error of PL/Proxy as the shard raised it, or as 08006 if the connection
-- failed. With `optional`, a failed connection is a warning. Returns whether to repeat the call,
-- which a read does if its cached connection was closed.
create or replace function _handle_error(
  shard integer, optional boolean, may_repeat boolean,
  code text, message text, detail text, hint text
)
returns boolean
language plpgsql
set search_path from current
as $$
declare
  connecting constant boolean := message ~ '[]] PQconnect(Start|Poll): ';
begin
  if code ~ '^(08|57P)' or code = 'XX000' and message ~ '[]] (PQ[a-zA-Z]+|REMOTE [(]null[)]): ' then
    if may_repeat and not connecting then
      return true;
    end if;
    detail := regexp_replace(message, '^.*?[]] [^:]+: ', '');
    detail := rtrim(regexp_replace(detail, '[[:space:]]+', ' ', 'g'));
    if optional then
      raise warning 'shard % is unreachable', shard
        using detail = detail, hint = 'The result omits this shard.';
      return false;
    end if;
    raise exception 'shard % is unreachable', shard
      using errcode = '08006', schema = shard, detail = detail,
        hint = case when not connecting then 'The call may have committed on the shard.'
          when detail ~ 'password' then 'The shard did not receive the call. '
            'Store a role''s password with pgq router grant --password-stdin.'
          else 'The shard did not receive the call.' end;
  end if;
  perform _raise(code, regexp_replace(message, '^.*?[]] REMOTE [^:]+: ', ''),
    regexp_replace(detail, '^Remote detail: ', ''), regexp_replace(hint, '^Remote hint: ', ''));
end
$$;

-- _raise: raises an error, omitting an empty detail or hint.
create or replace function _raise(code text, message text, detail text, hint text)
returns void
language plpgsql
set search_path from current
as $$
begin
  if detail <> '' and hint <> '' then
    raise using errcode = code, message = message, detail = detail, hint = hint;
  elsif detail <> '' then
    raise using errcode = code, message = message, detail = detail;
  elsif hint <> '' then
    raise using errcode = code, message = message, hint = hint;
  end if;
  raise using errcode = code, message = message;
end
$$;

-- _require_all_shards: raises 08006 unless every shard answers.
create or replace function _require_all_shards()
returns void
language plpgsql
set search_path from current
as $$
begin
  perform from _targets(null) s, _on_shard_number(s.number, false);
end
$$;
