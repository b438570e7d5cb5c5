/*
 * marks: one lane. Producers stamp jobs and commit late, or never; claims and acks stay open and
 * may roll back; marks go on meanwhile. Claims look from the head on, sweeps from the tail to the
 * head: so no free job may come before the head, and no job at all before the tail.
 *
 * The clock counts slots, and a job's place is its run_at, then its id. A statement is one step. Of
 * all marks the furthest counts here: an older one only makes claims and sweeps look at more.
 */
#define JOBS 2                         /* and as many producers */
#define LAST 2                         /* the slot in which the clock stops */
#define PATIENCE 1                     /* slots that an open producer holds back the head */

/* Faults, one at a time: each leaves out a safeguard. */
#ifdef PRODUCERS_IGNORED
#define held(slot) false
#else
#define held(slot) ((announced[0] | announced[1]) >> (slot) & 1)
#endif
#ifdef MARK_PASSES_OPEN_CLAIMS
#define looks_free(j) (job[j].state == free && job[j].locked == 0)
#else
#define looks_free(j) (job[j].state == free && job[j].locked != me)
#endif
#ifdef TAIL_PASSES_RUNNING
#define looks_alive(j) looks_free(j)
#else
#define looks_alive(j) (job[j].state == free || job[j].state == runs && job[j].locked != me)
#endif
#ifdef TAIL_IS_IMPATIENT
#define SWEPT max(tail / JOBS, now - PATIENCE)
#else
#define SWEPT (tail / JOBS)
#endif

#define me (_pid + 1)
#define place(j) (job[j].run_at * JOBS + (j))
#define can_be_locked(j) (job[j].locked == 0 && \
  (job[j].state == runs || job[j].state == free && place(j) >= head))
#define max(a, b) ((a) > (b) -> (a) : (b))
#define min(a, b) ((a) < (b) -> (a) : (b))

mtype = { free, runs, gone }           /* or 0: not committed */

typedef Job {
  mtype state;
  byte run_at;
  byte locked;                         /* by whom: claimed if it was free, ended if it ran */
  bit late                             /* its producer was open for longer than the head waits */
}
Job job[JOBS];
byte announced[JOBS];                  /* the slots that a producer has locked, a bit each */
byte now, head, tail;

inline check() {
  for (i : 0 .. JOBS - 1) {
    assert(job[i].state != free || job[i].late || place(i) >= head);
    assert(job[i].state != free && job[i].state != runs || place(i) >= tail)
  }
  i = 0
}

/* Whatever gives a job its run_at: _register_producer, and the row, which is seen after the commit. */
active [JOBS] proctype producer() {
  byte clock, slot, i;

  clock = now;
  do
  :: announced[_pid] = announced[_pid] | 1 << clock;
#ifdef CLOCK_READ_BEFORE_LOCK
    break
#elif defined(SLOT_NOT_CHECKED)
    clock = now; break
#else
    atomic { if :: clock == now -> break :: else -> clock = now fi }
#endif
  od;
  slot = clock;
  if
  :: clock = now                       /* not the first job of its transaction */
  :: true
  fi;
  atomic {
    if
    :: job[_pid].state = free; job[_pid].run_at = clock; job[_pid].late = now - slot > PATIENCE
    :: true                            /* it rolls back */
    fi;
    announced[_pid] = 0; clock = 0; slot = 0;
    check()
  }
}

/* The end of a transaction: what it has claimed runs, what it has acked is gone. */
inline end_transaction(commits) {
  for (i : 0 .. JOBS - 1) {
    if
    :: job[i].locked == me ->
      job[i].locked = 0;
      if
      :: commits && job[i].state == free -> job[i].state = runs
      :: commits && job[i].state == runs -> job[i].state = gone; job[i].run_at = 0
      :: else
      fi
    :: else
    fi
  }
  i = 0
}

/* claim, ack: somebody else's transactions, which are open for a while. */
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

/* _producer_horizon: the first slot from this one on that is not over, or in which a producer is open. */
inline settle() {
  do
  :: settled < now && !held(settled) -> settled++
  :: else -> break
  od
}
inline test_slots() {
  d_step { settled = max(max(head, my_head) / JOBS, now - PATIENCE); settle() }
}
inline look() {
  d_step { for (i : 0 .. JOBS - 1) { seen = seen | looks_free(i) << i } i = 0 }
}

/* A transaction that claims, acks and keeps house. Others see its marks when it commits. */
active proctype keeper() {
  byte i, settled, seen, next, my_head, my_tail;

end:
  do
  :: atomic { can_be_locked(0) -> job[0].locked = me }
  :: atomic { can_be_locked(1) -> job[1].locked = me }

  /* _advance_watermarks: a snapshot that began after the slots were tested. */
#ifdef OLD_SNAPSHOT
  :: look(); test_slots();
#else
  :: test_slots(); look();
#endif
    d_step {
      next = settled * JOBS;
      for (i : 0 .. JOBS - 1) {
        if
        :: seen >> i & 1 && place(i) >= max(head, my_head) -> next = min(next, place(i))
        :: else
        fi
      }
      my_head = max(my_head, next);
      i = 0; settled = 0; seen = 0; next = 0
    }

  :: d_step { settled = SWEPT; settle() };
    d_step {                           /* _sweep_lane, which moves the tail */
      next = min(settled * JOBS, max(head, my_head));
      for (i : 0 .. JOBS - 1) {
        if
        :: looks_alive(i) && place(i) >= tail -> next = min(next, place(i))
        :: else
        fi
      }
      my_tail = max(my_tail, next);
      i = 0; settled = 0; next = 0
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
