/*
 * groups: the jobs of one group, of which one runs at a time. Claims put the others aside, and
 * whoever ends a job looks who waits. Any transaction may stay open, or roll back.
 *
 * A job may wait only if whoever ends the wait will see it. So whenever nobody is at work, the next
 * claim must find a job, if there is one and none runs. The line goes by number. A statement is one
 * step. row[j] is what was committed of job j, row[j + JOBS] the version of the transaction that
 * holds its lock.
 */
#define JOBS 3
#define CLAIMERS 2
#define ENDERS 2

/* Faults, one at a time: each leaves out a safeguard. */
#ifdef GROUP_NOT_LOCKED
#define group_is_free true
#else
#define group_is_free (group_lock == 0)
#endif
#ifdef HOLDER_NOT_LOCKED
#define can_rely true
#define is_awaited true
#else
#define can_rely (lockable(holder) && holds(holder))
#define is_awaited row[n].awaited
#endif
#ifdef LET_GO_UNAWAITED
#define LET_GO_AWAITED 0
#else
#define LET_GO_AWAITED 1
#endif
#ifdef PASSED_OVER_FORGOTTEN
#define PASSED_OVER 0
#else
#define PASSED_OVER 1
#endif

#define me (_pid + 1)
#define NONE JOBS
#define job(j) row[(j) + JOBS * (locked[j] == me)]
#define lockable(j) (locked[j] == 0 || locked[j] == me)
#define holds(j) (job(j).state == runs || job(j).state == given_back)
#define waits_here(j) (job(j).state == waits)
#define is_left(j) (row[j].state != 0 && row[j].state != gone)

mtype = { free, runs, given_back, waits, gone }      /* or 0: not committed */

typedef Row {
  mtype state;
  bit awaited
}
Row row[2 * JOBS];
byte locked[JOBS];
byte group_lock;
bit passed_over;                       /* the table of this name has a row */
byte open;                             /* transactions */
bit still;                             /* nobody begins another one */

inline lock(j) {
  if
  :: locked[j] == 0 ->
    row[j + JOBS].state = row[j].state; row[j + JOBS].awaited = row[j].awaited; locked[j] = me
  :: else
  fi
}

inline end_transaction(commits) {
  for (i : 0 .. JOBS - 1) {
    if
    :: locked[i] == me ->
      if
      :: commits -> row[i].state = row[i + JOBS].state; row[i].awaited = row[i + JOBS].awaited
      :: else
      fi;
      row[i + JOBS].state = 0; row[i + JOBS].awaited = 0; locked[i] = 0
    :: else
    fi
  }
  if :: group_lock == me -> group_lock = 0 :: else fi;
  passed_over = passed_over | (commits -> writes : takes);
  writes = 0; takes = 0; i = 0; open--;
  assert((row[0].state == runs) + (row[1].state == runs) + (row[2].state == runs) <= 1)
}

/* _unpark_group_jobs: the first one that waits, and that nobody holds, may ask once more. */
inline look_again() {
  changed = 0;
  for (i : 0 .. JOBS - 1) {
    if
    :: waits_here(i) && lockable(i) ->
      lock(i); job(i).state = free; job(i).awaited = LET_GO_AWAITED; changed = 1;
      break
    :: else
    fi
  }
  i = 0;
  if
  :: !changed && (waits_here(0) || waits_here(1) || waits_here(2)) -> writes = PASSED_OVER
  :: else
  fi
}

/* Who has the place, who is the first in the line, and does a claim see any of them? */
inline look() {
  holder = NONE; first = NONE; seen = 0;
  for (i : 0 .. JOBS - 1) {
    if
    :: holds(i) -> holder = i
    :: first == NONE && (job(i).state == free || job(i).state == waits) -> first = i
    :: else
    fi;
    seen = seen | (job(i).state == free)
  }
  i = 0
}

/* _claim_grouped */
inline claim() {
  if
  :: d_step { passed_over -> passed_over = 0; takes = 1; look_again() }    /* _retry_unparks */
  :: !passed_over
  fi;
  do
  :: d_step {                          /* _next_in_groups, and who is next runs */
      changed = 0;
      look();
      if
      :: holder != NONE && job(holder).state == given_back -> first = holder
      :: holder != NONE && job(holder).state == runs -> first = NONE
      :: else
      fi;
      if
      :: first != NONE && job(first).state != waits && lockable(first) ->
        lock(first); job(first).state = runs; taken = 1
      :: else
      fi;
      holder = 0; first = 0; seen = 0
    };
    if
    :: taken -> break
    :: else
    fi;
    d_step { look() };                 /* _park_group_backlog */
    d_step {
      if
      :: seen && holder == NONE -> look_again()
      :: seen && holder != NONE && can_rely ->
#ifndef HOLDER_NOT_LOCKED
        lock(holder); job(holder).awaited = 1;
#endif
        for (i : 0 .. JOBS - 1) {
          if
          :: job(i).state == free && lockable(i) -> lock(i); job(i).state = waits; changed = 1
          :: else
          fi
        }
        i = 0
      :: else
      fi;
      holder = 0; first = 0; seen = 0
    };
    if
    :: changed
    :: else -> break
    fi
  od;
  taken = 0; changed = 0
}

/* enqueue: it locks nothing. */
active [JOBS] proctype producer() {
end:
  d_step { !still -> row[_pid].state = free }
}

active [CLAIMERS] proctype claimer() {
  byte i, holder, first;
  bit seen, taken, changed, writes, takes;

end:
  do
  :: d_step { !still && group_is_free -> group_lock = me; open++ };
    claim();
    if
    :: d_step { end_transaction(true) }
    :: d_step { end_transaction(false) }
    fi
  od
}

/* ack, cancel, and whatever else ends a job; and retry, which does not. */
active [ENDERS] proctype ender() {
  byte i, n;
  bit looks, changed, writes, takes;

end:
  do
  :: atomic {
      !still -> open++;
      if
      :: n = 0
      :: n = 1
      :: n = 2
      fi;
      if
      :: locked[n] == 0 && row[n].state == runs -> lock(n); job(n).state = given_back
      :: locked[n] == 0 && is_left(n) -> looks = is_awaited; lock(n); job(n).state = gone
      :: else
      fi;
      n = 0
    };
    if
    :: d_step { looks -> look_again(); looks = 0; changed = 0 }      /* _release_keys_and_slots */
    :: !looks
    fi;
    if
    :: d_step { end_transaction(true) }
    :: d_step { end_transaction(false) }
    fi
  od
}

/* Nobody is at work: one last claim. */
active proctype last() {
  byte i, holder, first;
  bit seen, taken, changed, writes, takes;

  atomic { open == 0 -> still = 1; open = 1 };
  claim();
  d_step {
    end_transaction(true);
    assert(row[0].state == runs || row[1].state == runs || row[2].state == runs ||
      !is_left(0) && !is_left(1) && !is_left(2))
  }
}
