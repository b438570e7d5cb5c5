-- _listing_hint: returns the end of a hint, which lists the jobs that a finding concerns.
--
-- Notes:  The dashboard turns this filter into a link.
create or replace function _listing_hint(filter jsonb)
returns text
language sql
stable
return format('To list the jobs, run: select * from %I.find_jobs(%L);', current_schema(), filter);
