/*
 * One job, with workers that claim it and then stall, crash or settle it, a sweep, and a cancel.
 *
 * A call locks, checks and updates the row in one step, because other transactions see nothing
 * until it commits. Reading the clock is a separate, earlier step, because the call may wait for
 * the lock. Rollbacks have no visible effect and are omitted. A lease may expire at any step, so
 * its length does not matter.
 *
 * Steps and their SQL functions:
 *   `worker` claims: claim
 *   `worker` reads the clock, then checks the lease under the row lock: heartbeat_many, ack,
 *     ack_many, retry_many, release_many, dead_letter_many
 *   `sweep`: _sweep_lane, _dead_letter_jobs
 *   `cancel`: cancel
 */
#define WORKERS 3
#define MAX_ATTEMPTS 3

/* Each fault removes one safeguard. Define at most one. */
#ifdef TOKEN_NOT_CHECKED
#define has_token true
#else
#define has_token (job.token == token)
#endif
#ifdef LEASE_NOT_CHECKED
#define was_in_time true
#else
#define was_in_time in_time
#endif
#ifdef TOKEN_NOT_RAISED
#define NEXT_TOKEN 1
#else
#define NEXT_TOKEN (job.token + 1)
#endif
#ifdef SWEEP_AT_NO_COST
#define EXHAUSTED false
#else
#define EXHAUSTED (job.attempt >= MAX_ATTEMPTS)
#endif
#ifdef NO_SWEEP
#define lease_expired false
#else
#define lease_expired (job.live && job.leased && !unexpired)
#endif

typedef Job {
  bit live;
  bit leased;                          /* lease_until is not null */
  byte token;
  byte attempt
}
Job job;
bit unexpired;                         /* the last lease returned to a worker is still valid */

/* Auxiliary variables that do not exist in the database. */
byte holder;                           /* the worker that claimed last */
byte runs;                             /* attempts started and not released */
byte renewals = 2;                     /* bounds heartbeats and releases, so executions end */

inline requeue() { job.leased = 0; unexpired = 0; token = 0 }
inline end_job() { job.live = 0; unexpired = 0; token = 0 }

active [WORKERS] proctype worker() {
  byte token;                          /* 0 if the worker has no job */
  bit in_time;

end:
  do
  :: atomic {                          /* claim */
      token == 0 && job.live && !job.leased ->
      assert(!unexpired);
      job.leased = 1; job.token = NEXT_TOKEN; job.attempt++;
      unexpired = 1; token = job.token; holder = _pid; runs++;
      assert(runs <= MAX_ATTEMPTS)
    }

  :: atomic { token > 0 -> token = 0 } /* the worker crashes and is replaced */

  :: atomic { token > 0 -> in_time = unexpired };
    atomic {
      if
      :: job.live && job.leased && has_token && was_in_time ->
        assert(holder == _pid && in_time);
        if
        :: renewals > 0 -> renewals--; unexpired = 1          /* heartbeat */
        :: renewals > 0 -> renewals--; runs--; job.attempt--; requeue()        /* release */
        :: end_job()                   /* ack, dead_letter */
        :: job.attempt < MAX_ATTEMPTS -> requeue()       /* retry */
        :: job.attempt >= MAX_ATTEMPTS -> end_job()        /* retry of the last attempt */
        fi
      :: else -> token = 0             /* lost, or gone */
      fi;
      in_time = 0
    }
  od
}

active proctype sweep() {
  bit exhausted;

end:
  do
  :: atomic {
      lease_expired -> exhausted = EXHAUSTED;
#ifdef SWEEP_CHECKS_BEFORE_LOCK
    };
    atomic {
#endif
      if
      :: exhausted -> job.live = 0
      :: else -> job.leased = 0
      fi;
      exhausted = 0
    }
  od
}

active proctype cancel() {
  if
  :: job.live = 0
  :: true
  fi
}

active proctype clock() {
end:
  do
  :: unexpired -> unexpired = 0
  od
}

init {
  job.live = 1;
  /* When no process can take a step, the job must be finished. */
  timeout;
  assert(!job.live)
}
