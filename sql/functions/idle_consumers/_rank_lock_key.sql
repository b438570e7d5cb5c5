-- _rank_lock_key: returns the key of the advisory lock that the polling consumer with this rank
-- holds.
--
-- Notes:  The key changes with each period, so a frozen consumer loses its rank.
create or replace function _rank_lock_key(clock timestamptz, rank integer)
returns bigint
language sql
stable
return _advice_lock_key(
  'rank ' || rank::text, date_part('epoch', _polling_period_end(clock))::bigint);
