-- starts_known_from: the Unix time, in seconds, of the upgrade to release 0003, plus one minute. It
-- is unset if the installation had no queue then.
--
-- Retired in release 0013. Only calls of release 0012 and the upgrade from it read the sequence.
create sequence starts_known_from;

comment on sequence starts_known_from is
  'From when the start of an attempt follows from its lease. Set by the upgrade to release 0003.';
