/*
 * The removal of a drained lane. Claims find jobs through table lane, so a committed job needs a
 * row there. Sets of rows are bit masks: bit 0 is the first row, and each producer can add one.
 *
 * Steps and their SQL functions:
 *   `producer`: _register_producer, _add_lane
 *   `remover`: _remove_drained_lanes
 */
byte rows = 1;                         /* committed and not deleted */
byte locked;                           /* locked by an open transaction */
byte xmax;                             /* ever locked; a rollback does not reset it */
byte registered, jobs;

#ifdef XMAX_NOT_CHECKED
#define kept snapshot
#else
#define kept (snapshot & ~xmax)
#endif

active [2] proctype producer() {
  byte snapshot, added;

  snapshot = rows;
#ifdef LANE_CHECKED_FIRST
  added = (kept -> 0 : 2 << _pid); registered++;
#else
  registered++; added = (kept -> 0 : 2 << _pid);
#endif
  if
  :: atomic { rows = rows | added; jobs++; assert(rows) }
  :: true                              /* rollback */
  fi;
  registered--
}

active [2] proctype remover() {
  byte mine;
  bool keep;

  atomic { mine = rows & ~locked; locked = locked | mine; xmax = xmax | mine };
#ifndef REMOVAL_IGNORES_PRODUCERS
  keep = registered > 0;
#endif
#ifndef REMOVAL_IGNORES_JOBS
  keep = keep || jobs > 0;
#endif
  atomic {
    if
    :: !keep -> rows = rows & ~mine
    :: true                            /* rollback */
    fi;
    locked = locked & ~mine;
    assert(jobs == 0 || rows)
  }
}

active proctype consumer() {
end:
  do
  :: atomic { jobs > 0 -> jobs-- }
  od
}
