/*
 * The watermarks of one lane. Producers commit late or never, claims and acks stay open and may
 * roll back, and the watermarks advance concurrently. Claims scan from the head, and sweeps scan
 * from the tail to the head. So no ready job may precede the head, and no job may precede the tail.
 *
 * The clock counts time buckets, and jobs sort by (run_at, id). Each SQL statement is one step.
 * Only the furthest watermark is modelled, because an older one merely makes scans longer.
 *
 * Steps and their SQL functions:
 *   `producer`: _register_producer, enqueue, _register_job_lanes
 *   `settle`: _producer_horizon
 *   `maintainer` runs `test_buckets` and `take_snapshot`, then advances the head:
 *     _advance_heads
 *   `maintainer` advances the tail: _sweep_lane
 *   `can_be_locked`: claim, ack
 *   `unclaimer`: _unclaim
 */
#define JOBS 2                         /* one producer per job */
#define LAST 2                         /* the bucket in which the clock stops */
#define MAX_LAG 1                      /* buckets for which a producer can hold the head back */

/* Each fault removes one safeguard. Define at most one. */
#ifdef PRODUCERS_IGNORED
#define held(bucket) false
#else
#define held(bucket) ((registered[0] | registered[1]) >> (bucket) & 1)
#endif
#ifdef MARK_PASSES_OPEN_CLAIMS
#define appears_ready(j) (job[j].state == ready && job[j].locked == 0)
#else
#define appears_ready(j) (job[j].state == ready && job[j].locked != me)
#endif
#ifdef TAIL_PASSES_RUNNING
#define appears_live(j) appears_ready(j)
#else
#define appears_live(j) (job[j].state == ready || job[j].state == running && job[j].locked != me)
#endif
#ifdef TAIL_PASSES_PRODUCERS
#define SWEPT max(tail / JOBS, now - MAX_LAG)
#else
#define SWEPT (tail / JOBS)
#endif

#define me (_pid + 1)
#define position(j) (job[j].run_at * JOBS + (j))
#define can_be_locked(j) (job[j].locked == 0 && \
  (job[j].state == running || job[j].state == ready && position(j) >= head))
#define max(a, b) ((a) > (b) -> (a) : (b))
#define min(a, b) ((a) < (b) -> (a) : (b))

mtype = { ready, running, gone }           /* or 0: not committed */

typedef Job {
  mtype state;
  byte run_at;
  byte locked;                         /* the process that is claiming or acking the job */
  bit late                             /* its producer was open for more than MAX_LAG */
}
Job job[JOBS];
byte registered[JOBS];                 /* bit mask of the buckets that each producer has locked */
byte now, head, tail;

inline check() {
  for (i : 0 .. JOBS - 1) {
    assert(job[i].state != ready || job[i].late || position(i) >= head);
    assert(job[i].state != ready && job[i].state != running || position(i) >= tail)
  }
  i = 0
}

/* Any call that sets run_at: _register_producer, then a write that is visible after commit. */
active [JOBS] proctype producer() {
  byte clock, bucket, i;

  clock = now;
  do
  :: registered[_pid] = registered[_pid] | 1 << clock;
#ifdef CLOCK_READ_BEFORE_LOCK
    break
#elif defined(BUCKET_NOT_CHECKED)
    clock = now; break
#else
    atomic { if :: clock == now -> break :: else -> clock = now fi }
#endif
  od;
  bucket = clock;
  if
  :: clock = now                       /* not the first job of its transaction */
  :: true
  fi;
  atomic {
    if
    :: job[_pid].state = ready; job[_pid].run_at = clock; job[_pid].late = now - bucket > MAX_LAG
    :: true                            /* rollback */
    fi;
    registered[_pid] = 0; clock = 0; bucket = 0;
    check()
  }
}

/* On commit, claimed jobs become running and acked jobs are deleted. */
inline end_transaction(commits) {
  for (i : 0 .. JOBS - 1) {
    if
    :: job[i].locked == me ->
      job[i].locked = 0;
      if
      :: commits && job[i].state == ready -> job[i].state = running
      :: commits && job[i].state == running -> job[i].state = gone; job[i].run_at = 0
      :: else
      fi
    :: else
    fi
  }
  i = 0
}

/* Claims and acks in another session, whose transactions may stay open. */
active proctype other() {
  byte i;

end:
  do
  :: atomic { can_be_locked(0) -> job[0].locked = me }
  :: atomic { can_be_locked(1) -> job[1].locked = me }
  :: d_step { end_transaction(true) }
  :: d_step { end_transaction(false) }
  od
}

/* Returns a running job after the other one, which is ready. Otherwise it acts as a producer. */
active proctype unclaimer() {
  byte i, j, run_at;

end:
  atomic {
    if
    :: job[0].state == running && can_be_locked(0) && job[1].state == ready && can_be_locked(1)
    :: job[1].state == running && can_be_locked(1) && job[0].state == ready && can_be_locked(0) ->
      j = 1
    fi;
    job[j].locked = me;
#ifndef FRONT_NOT_LOCKED
    job[1 - j].locked = me;
#endif
#ifdef FRONT_TIME_SHARED
    run_at = max(job[j].run_at, job[1 - j].run_at)
#else
    run_at = max(job[j].run_at, job[1 - j].run_at + 1)
#endif
  };
  atomic {
    if
    :: job[j].state = ready; job[j].run_at = run_at; job[j].late = job[1 - j].late
    :: true                            /* rollback */
    fi;
    for (i : 0 .. JOBS - 1) {
      if :: job[i].locked == me -> job[i].locked = 0 :: else fi
    }
    j = 0; run_at = 0;
    check()
  }
}

/* _producer_horizon: advances to the first bucket that is current or has an open producer. */
inline settle() {
  do
  :: horizon < now && !held(horizon) -> horizon++
  :: else -> break
  od
}
inline test_buckets() {
  d_step { horizon = max(max(head, my_head) / JOBS, now - MAX_LAG); settle() }
}
inline take_snapshot() {
  d_step { for (i : 0 .. JOBS - 1) { seen = seen | appears_ready(i) << i } i = 0 }
}

/* Claims, acks and performs maintenance. Its watermarks become visible when it commits. */
active proctype maintainer() {
  byte i, horizon, seen, next, my_head, my_tail;

end:
  do
  :: atomic { can_be_locked(0) -> job[0].locked = me }
  :: atomic { can_be_locked(1) -> job[1].locked = me }

  /* _advance_heads takes its snapshot after it has tested the bucket locks. */
#ifdef OLD_SNAPSHOT
  :: take_snapshot(); test_buckets();
#else
  :: test_buckets(); take_snapshot();
#endif
    d_step {
      next = horizon * JOBS;
      for (i : 0 .. JOBS - 1) {
        if
        :: seen >> i & 1 && position(i) >= max(head, my_head) -> next = min(next, position(i))
        :: else
        fi
      }
      my_head = max(my_head, next);
      i = 0; horizon = 0; seen = 0; next = 0
    }

  :: d_step { horizon = SWEPT; settle() };
    d_step {                           /* _sweep_lane, which moves the tail */
      next = min(horizon * JOBS, max(head, my_head));
      for (i : 0 .. JOBS - 1) {
        if
        :: appears_live(i) && position(i) >= tail -> next = min(next, position(i))
        :: else
        fi
      }
      my_tail = max(my_tail, next);
      i = 0; horizon = 0; next = 0
    }

  :: d_step {
      end_transaction(true);
      head = max(head, my_head); tail = max(tail, my_tail); my_head = 0; my_tail = 0;
      check()
    }
  :: d_step { end_transaction(false); my_head = 0; my_tail = 0 }
  od
}

active proctype clock() {
  do
  :: now < LAST -> now++
  :: else -> break
  od
}
