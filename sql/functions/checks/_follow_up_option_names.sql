-- _follow_up_option_names: returns the keys that the `options` of on_failure may have.
create or replace function _follow_up_option_names()
returns text[]
language sql
immutable
return array(select o.name from _known_options() o where o.in_follow_up);
