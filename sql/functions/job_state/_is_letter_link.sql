-- _is_letter_link: returns whether a row of link leads from a dead letter to the job that died.
create or replace function _is_letter_link(child boolean, outcome text)
returns boolean
language sql
immutable
return not child and outcome is not distinct from 'acked';
