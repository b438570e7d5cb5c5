-- _unambiguous_pattern: returns a pattern with which a filter selects only its own error group.
--
-- Notes:  `longest` is the greatest length of the counted patterns that differ only in causes.
--         A pattern without causes selects all of those groups, so that discarding its row would
--         discard the others too. The suffix prevents that; see _scan_jobs.
create or replace function _unambiguous_pattern(pattern text, longest integer)
returns text
language sql
immutable
return case when length(pattern) < longest and pattern = _without_causes(pattern)
  then pattern || ': <0 causes>'
  else pattern end;
