-- epoch: the high 32 bits of new tokens; unset means 0. It rises whenever the server may have lost
-- commits, so that a token from a lost claim is never issued again. Unlike the WAL timeline, which
-- pg_upgrade resets, it never falls.
create sequence epoch minvalue 0;

comment on sequence epoch is 'The high 32 bits of new tokens. Written by _start_epoch.';
