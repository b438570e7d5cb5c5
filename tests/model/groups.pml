/*
 * One group with one slot. Claims park the backlog, and the transaction that finishes a job unparks
 * the next one. Any transaction may stay open or roll back.
 *
 * A job may be parked only if the transaction that frees the slot will see it. So when no
 * transaction is open and no job is running, the next claim must find a job if one exists.
 *
 * Jobs are ordered by index. Each SQL statement is one step. row[j] is the committed version of job
 * j, and row[j + JOBS] is the version seen by the transaction that has locked it.
 */
#define JOBS 3
#define CLAIMERS 2
#define ENDERS 2

/* Each fault removes one safeguard. Define at most one. */
#ifdef GROUP_NOT_LOCKED
#define group_is_free true
#else
#define group_is_free (group_lock == 0)
#endif
#ifdef HOLDER_NOT_LOCKED
#define holder_is_lockable true
#define is_awaited true
#else
#define holder_is_lockable (lockable(holder) && holds(holder))
#define is_awaited row[n].awaited
#endif
#ifdef UNPARKED_NOT_FLAGGED
#define UNPARKED_AWAITED 0
#else
#define UNPARKED_AWAITED 1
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
#define holds(j) (job(j).state == running || job(j).state == requeued)
#define is_parked(j) (job(j).state == parked)
#define is_live(j) (row[j].state != 0 && row[j].state != gone)

mtype = { ready, running, requeued, parked, gone }      /* or 0: not committed */

typedef Row {
  mtype state;
  bit awaited
}
Row row[2 * JOBS];
byte locked[JOBS];
byte group_lock;
bit passed_over;                       /* the passed_over table has a row */
byte open;                             /* number of open transactions */
bit quiescent;                         /* no new transaction may begin */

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
  passed_over = passed_over | (commits -> inserts_retry : deletes_retry);
  inserts_retry = 0; deletes_retry = 0; i = 0; open--;
  assert((row[0].state == running) + (row[1].state == running) + (row[2].state == running) <= 1)
}

/* _unpark_group_jobs: unparks the first parked job that is not locked. */
inline unpark_next() {
  changed = 0;
  for (i : 0 .. JOBS - 1) {
    if
    :: is_parked(i) && lockable(i) ->
      lock(i); job(i).state = ready; job(i).awaited = UNPARKED_AWAITED; changed = 1;
      break
    :: else
    fi
  }
  i = 0;
  if
  :: !changed && (is_parked(0) || is_parked(1) || is_parked(2)) -> inserts_retry = PASSED_OVER
  :: else
  fi
}

/* Finds the slot holder and the first job of the backlog, and whether any job is ready. */
inline scan_group() {
  holder = NONE; first = NONE; seen = 0;
  for (i : 0 .. JOBS - 1) {
    if
    :: holds(i) -> holder = i
    :: first == NONE && (job(i).state == ready || job(i).state == parked) -> first = i
    :: else
    fi;
    seen = seen | (job(i).state == ready)
  }
  i = 0
}

/* _claim_grouped */
inline claim() {
  if
  :: d_step { passed_over -> passed_over = 0; deletes_retry = 1; unpark_next() }    /* _retry_unparks */
  :: !passed_over
  fi;
  do
  :: d_step {                          /* _next_in_groups, then claim that job */
      changed = 0;
      scan_group();
      if
      :: holder != NONE && job(holder).state == requeued -> first = holder
      :: holder != NONE && job(holder).state == running -> first = NONE
      :: else
      fi;
      if
      :: first != NONE && job(first).state != parked && lockable(first) ->
        lock(first); job(first).state = running; taken = 1
      :: else
      fi;
      holder = 0; first = 0; seen = 0
    };
    if
    :: taken -> break
    :: else
    fi;
    d_step { scan_group() };                 /* _park_group_backlog */
    d_step {
      if
      :: seen && holder == NONE -> unpark_next()
      :: seen && holder != NONE && holder_is_lockable ->
#ifndef HOLDER_NOT_LOCKED
        lock(holder); job(holder).awaited = 1;
#endif
        for (i : 0 .. JOBS - 1) {
          if
          :: job(i).state == ready && lockable(i) -> lock(i); job(i).state = parked; changed = 1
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

/* enqueue deletes_retry no group or row lock. */
active [JOBS] proctype producer() {
end:
  d_step { !quiescent -> row[_pid].state = ready }
}

active [CLAIMERS] proctype claimer() {
  byte i, holder, first;
  bit seen, taken, changed, inserts_retry, deletes_retry;

end:
  do
  :: d_step { !quiescent && group_is_free -> group_lock = me; open++ };
    claim();
    if
    :: d_step { end_transaction(true) }
    :: d_step { end_transaction(false) }
    fi
  od
}

/* Finishes a job (ack, cancel and similar calls) or requeues it (retry). */
active [ENDERS] proctype finisher() {
  byte i, n;
  bit must_unpark, changed, inserts_retry, deletes_retry;

end:
  do
  :: atomic {
      !quiescent -> open++;
      if
      :: n = 0
      :: n = 1
      :: n = 2
      fi;
      if
      :: locked[n] == 0 && row[n].state == running -> lock(n); job(n).state = requeued
      :: locked[n] == 0 && is_live(n) -> must_unpark = is_awaited; lock(n); job(n).state = gone
      :: else
      fi;
      n = 0
    };
    if
    :: d_step { must_unpark -> unpark_next(); must_unpark = 0; changed = 0 }      /* _release_keys_and_slots */
    :: !must_unpark
    fi;
    if
    :: d_step { end_transaction(true) }
    :: d_step { end_transaction(false) }
    fi
  od
}

/* Claims once more after all other transactions have ended. */
active proctype last() {
  byte i, holder, first;
  bit seen, taken, changed, inserts_retry, deletes_retry;

  atomic { open == 0 -> quiescent = 1; open = 1 };
  claim();
  d_step {
    end_transaction(true);
    assert(row[0].state == running || row[1].state == running || row[2].state == running ||
      !is_live(0) && !is_live(1) && !is_live(2))
  }
}
