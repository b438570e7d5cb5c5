-- starts_known_from: the Unix time, in seconds, from which every call maintains attempt_start. It
-- is unset if the installation had no queue before release 0003.
--
-- Release 0002 changes leases without recording their start. The upgrade sets a time one minute
-- ahead, because calls run the old functions until it commits.
create sequence starts_known_from;

comment on sequence starts_known_from is
  'From when the start of an attempt follows from its lease. Set by the upgrade to release 0003.';
