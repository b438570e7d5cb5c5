-- Opens the router's functions to PUBLIC. access.sql then closes those that need a capability.
do $$
declare
  signature regprocedure;
begin
  for signature in
    select p.oid from pg_proc p
    where p.pronamespace = quote_ident(current_schema())::regnamespace
      and p.proname = any (string_to_array('{names}', ','))
  loop
    execute format('grant execute on function %s to public', signature);
  end loop;
end
$$;
