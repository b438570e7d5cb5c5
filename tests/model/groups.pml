/*
 * One group with one slot. Claims park the backlog, and the transaction that finishes a job unparks
 * the next one. Any transaction may stay open or roll back.
 *
 * A job may be parked only if the transaction that frees the slot will see it. So when no
 * transaction is open and no job is running, the next claim must find a job if one exists.
 *
 * A claim assigns the slot under the group lock. Parking only tests that lock, and relies on the row
 * lock of the slot holder. If it cannot get that, it takes the group lock and defers an unpark.
 *
 * Jobs are ordered by index. Each SQL statement is one step. row[j] is the committed version of job
 * j, and row[j + JOBS] is the version seen by the transaction that has locked it.
 *
 * Steps and their SQL functions:
 *   `producer`: enqueue
 *   `lease_next`: _scan_by_run_time, _next_in_groups, _lease_in_rounds
 *   `park_backlog`: _park_blocked_groups, _park_group_jobs
 *   `retry_unparks`: _retry_unparks
 *   `finisher`: ack, cancel, retry_many, _release_keys_and_slots
 *   `unpark_next`: _unpark_group_jobs
 */
#define JOBS 3
#define CLAIMERS 2
#define ENDERS 2
#define MAX_OPEN 3                     /* transactions that can be open at once */

/* Each fault removes one safeguard. Define at most one. */
#ifdef GROUP_NOT_LOCKED
#define group_is_free true
#else
#define group_is_free (group_lock == 0 || group_lock == me)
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
#ifdef CONTENTION_NOT_RECORDED
#define CONTENTION_RECORDED 0
#else
#define CONTENTION_RECORDED 1
#endif

#define me (_pid + 1)
#define may_begin (!quiescent && open < MAX_OPEN)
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
  changed = 0;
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
  :: !changed && (is_parked(0) || is_parked(1) || is_parked(2)) ->
    inserts_retry = inserts_retry | PASSED_OVER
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

/* _park_group_jobs. The second test of the group lock can only skip this step, and is left out. */
inline park_jobs() {
  d_step {
    for (i : 0 .. JOBS - 1) {
      if
      :: job(i).state == ready && lockable(i) -> lock(i); job(i).state = parked; changed = 1
      :: else
      fi
    }
    i = 0; seen = 0
  }
}

/* _backlogged_groups, _lock_is_free and _slot_holders. Clears `seen` if there is nothing to do. */
inline find_backlog() {
  scan_group();
  seen = seen && group_is_free; holder = (seen -> holder : 0); first = 0
}

/* The rest of _park_blocked_groups. The caller need not hold the group lock. */
inline park_backlog() {
  if
  :: d_step { holder == NONE -> unpark_next(); seen = 0; holder = 0 }
  :: d_step {
      holder != NONE && holder_is_lockable ->
#ifndef HOLDER_NOT_LOCKED
      lock(holder); job(holder).awaited = 1;
#endif
      holder = 0
    };
    park_jobs()
  /* The holder may be ending. A large backlog is parked anyway, and a small one is skipped. */
  :: d_step {
      holder != NONE && !holder_is_lockable && group_is_free ->
      group_lock = me; inserts_retry = inserts_retry | CONTENTION_RECORDED; holder = 0
    };
    park_jobs()
  :: d_step { holder != NONE && !holder_is_lockable -> seen = 0; holder = 0 }
  fi
}

/* Selects and leases the next job. */
inline lease_next() {
  d_step {                             /* _scan_by_run_time tries the lock; _next_in_groups */
    scan_group();
    if
    :: holder != NONE && job(holder).state == requeued -> first = holder; seen = 1
    :: holder != NONE && job(holder).state == running -> first = NONE; seen = 0
    :: else
    fi;
    if
    :: seen && group_is_free -> group_lock = me
    :: else -> first = NONE
    fi;
    if
    :: first != NONE && !is_parked(first) && lockable(first) ->
      lock(first); job(first).state = running; taken = 1
    :: else
    fi;
    holder = 0; first = 0; seen = 0; changed = 0
  }
}

/* One round of _lease_in_rounds. `atomic` joins a statement with the local tests after it. */
inline claim() {
  do
  :: atomic { lease_next(); if :: taken -> taken = 0; break :: else fi };
    atomic { find_backlog(); if :: !seen -> break :: else fi };
    park_backlog();
    break
  od
}

/* _retry_unparks */
inline retry_unparks() {
  if
  :: passed_over -> passed_over = 0; deletes_retry = 1; unpark_next(); changed = 0
  :: else
  fi
}

/* enqueue takes no group or row lock. */
active [JOBS] proctype producer() {
end:
  d_step { !quiescent -> row[_pid].state = ready }
}

/* Runs one round. Only `last` repeats it, which keeps the search small. */
active [CLAIMERS] proctype claimer() {
  byte i, holder, first;
  bit seen, taken, changed, inserts_retry, deletes_retry;

end:
  do
  :: d_step { may_begin -> open++ };
    claim();
    if
    :: d_step { end_transaction(true) }
    :: d_step { end_transaction(false) }
    fi
  od
}

/* Finishes a job (ack, cancel and similar calls), requeues it (retry), or sweeps. */
active [ENDERS] proctype finisher() {
  byte i, n;
  bit must_unpark, changed, inserts_retry, deletes_retry;

end:
  do
  :: atomic {
      may_begin;
      if
      :: n = 0
      :: n = 1
      :: n = 2
      fi;
      if
      :: locked[n] == 0 && row[n].state == running -> lock(n); job(n).state = requeued
      :: locked[n] == 0 && is_live(n) -> must_unpark = is_awaited; lock(n); job(n).state = gone
      :: passed_over -> d_step { retry_unparks() }
      :: else -> n = 0; goto end
      fi;
      n = 0; open++
    };
    do
    :: d_step { must_unpark -> unpark_next(); must_unpark = 0; changed = 0 }      /* _release_keys_and_slots */
    :: atomic { !must_unpark -> d_step { end_transaction(true) }; goto end }
    :: atomic { !must_unpark -> d_step { end_transaction(false) }; goto end }
    od
  od
}

/* Claims once more after all other transactions have ended. */
active proctype last() {
  byte i, holder, first;
  bit seen, taken, changed, inserts_retry, deletes_retry;

  d_step { open == 0 -> quiescent = 1; open = 1; retry_unparks() };
  do
  :: claim();
    if
    :: changed
    :: else -> break
    fi
  od;
  atomic {
    end_transaction(true);
    assert(row[0].state == running || row[1].state == running || row[2].state == running ||
      !is_live(0) && !is_live(1) && !is_live(2))
  }
}
