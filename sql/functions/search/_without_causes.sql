-- _without_causes: removes the causes from the error pattern of a Python exception group.
--
-- Notes:  A filter with this pattern selects the jobs with any causes.
--         Other patterns are unchanged. A pattern that was truncated can end with the colon.
--         strpos spares most patterns the regular expression, which is much slower.
create or replace function _without_causes(pattern text)
returns text
language sql
immutable
return case when strpos(pattern collate "C", 'sub-exception') = 0 then pattern collate "C"
  else regexp_replace(pattern collate "C", '(?<=[(]# sub-exceptions?[)]):.*', '') end;
