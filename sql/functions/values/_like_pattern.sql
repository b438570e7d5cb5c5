-- _like_pattern: converts a queue name or pattern to a LIKE pattern with the escape character !.
--
-- Notes:  No name contains %, ! or ~.
create or replace function _like_pattern(pattern text)
returns text
language sql
immutable
return translate(replace(translate(pattern, '%!', '~~'), '_', '!_'), '*', '%');
