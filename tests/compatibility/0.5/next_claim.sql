-- A consumer in another language learns from settle_and_claim when it should claim again.
select pgq_sql.create_queue('mails');

create function outcomes() returns text[] language sql as $$
  select array_agg(outcome)
  from pgq_sql.settle_and_claim('{mails}', 'w', 5, options => '{"next_claim": true}')
$$;

select pgq_sql.enqueue('mails');
do $$ begin assert (outcomes())[1] = 'claimed'; end $$;
do $$ begin assert outcomes() = '{idle}'; end $$;
