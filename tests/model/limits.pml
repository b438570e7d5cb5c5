/*
 * One group that is full or held. Claims park its backlog, and changes lift its limit. Any
 * transaction may stay open or roll back.
 *
 * When no transaction is open and maintenance has run, the backlog must not be parked under a
 * lifted limit. No transaction may wait forever.
 *
 * One row stands for the backlog. Each session runs one transaction. One of them may first take a
 * lock in another call, and then go on to make a change. pause_group takes neither lock, and the
 * group's row in group_setting is not modelled.
 *
 * Steps and their SQL functions:
 *   `park`: _try_share_limits, _hold_group, _park_blocked_groups
 *   `change`: resume_group, set_group_limits, alter_queue, pause_queue, resume_queue
 *   `lock_limits`: _lock_limits
 *   `unpark`: _wake_postponed_jobs, _unpark_group_jobs
 *   `recheck`: _retry_unparks, _recheck_groups
 */
#define SESSIONS 3

#define me (_pid + 1)
#define TABLE 0
#define PARKING 1
#define NONE 2
#define others_share ((sharers & ~(1 << _pid)) != 0)
#define is_shareable (owner[PARKING] == 0 || owner[PARKING] == me)
#define is_free(l) ((owner[l] == 0 || owner[l] == me) && (l != PARKING || !others_share))
#define row_is_free (row_lock == 0 || row_lock == me)
#define sees_parked (row_lock == me -> new_parked : parked)

/* Each fault removes one safeguard. Define at most one. */
#ifdef CLAIM_NOT_AWAITED
#define KEEPS_SHARE 0
#else
#define KEEPS_SHARE 1
#endif
#ifdef CHANGE_NOT_RECORDED
#define CHANGE_RECORDED 0
#else
#define CHANGE_RECORDED 1
#endif
#ifdef RECORD_NOT_KEPT
#define RECORD_KEPT 0
#else
#define RECORD_KEPT 1
#endif

byte owner[2];                         /* the exclusive holder of each lock */
byte sharers;                          /* one bit for each session that shares the parking lock */
bit lifted, parked;                    /* committed */
byte row_lock;
bit new_parked;                        /* the row as the holder of row_lock sees it */
byte records;                          /* committed rows of passed_over */
bit has_long_transaction;
byte ended;

inline end_transaction(commits) {
  if
  :: commits ->
    lifted = lifted | lifts; records = records + inserts;
    parked = (row_lock == me -> new_parked : parked)
  :: else -> records = records + deletes
  fi;
  if :: row_lock == me -> row_lock = 0; new_parked = 0 :: else fi;
  for (i : TABLE .. PARKING) {
    if :: owner[i] == me -> owner[i] = 0 :: else fi
  }
  sharers = sharers & ~(1 << _pid);
  i = 0; lifts = 0; inserts = 0; deletes = 0
}

inline commit_or_roll_back() {
  if
  :: d_step { end_transaction(true) }
  :: d_step { end_transaction(false) }
  fi
}

/* _wake_postponed_jobs and _unpark_group_jobs */
inline unpark() {
  if
  :: sees_parked && row_is_free -> row_lock = me; new_parked = 0
  :: sees_parked && !row_is_free -> inserts = 1
  :: else
  fi
}

/* _hold_group and _park_blocked_groups */
inline park() {
#ifdef LIMITS_READ_BEFORE_LOCK
  may_start = lifted;
#endif
  /* The attempt also fails while a change waits for the lock. */
  if
  :: d_step { is_shareable -> sharers = sharers | (KEEPS_SHARE << _pid) }
  :: changing = 1
  fi;
#ifndef LIMITS_READ_BEFORE_LOCK
  may_start = lifted;
#endif
  d_step {
    if
    :: !may_start && !parked && row_is_free ->
      row_lock = me; new_parked = 1; inserts = changing & CHANGE_RECORDED
    :: else
    fi;
    may_start = 0; changing = 0
  }
}

inline take(l) {
  taken = taken | ((owner[l] == 0) << l); owner[l] = me
}

/* _lock_limits. `wanted` has one bit for each lock, and `taken` for each that this call took. */
inline lock_limits() {
  awaited = (wanted & (1 << TABLE) -> TABLE : NONE);
  do
  :: if
    :: atomic { awaited != NONE && is_free(awaited) -> take(awaited); awaited = NONE }
    :: awaited == NONE
    fi;
    for (i : TABLE .. PARKING) {
      atomic {
        if
        :: awaited != NONE || !(wanted & (1 << i))
        :: else -> if :: is_free(i) -> take(i) :: else -> awaited = i fi
        fi
      }
    }
    if
    :: atomic { awaited == NONE -> i = 0; taken = 0 }; break
    :: atomic {
        awaited != NONE ->
#ifndef WAITS_WITH_LOCKS
        for (i : TABLE .. PARKING) {
          if :: taken & (1 << i) -> owner[i] = 0 :: else fi
        }
        taken = 0;
#endif
        i = 0
      }
    fi
  od
}

inline change() {
  if
  :: wanted = 1 << TABLE                                       /* pause_queue, resume_queue */
  :: wanted = 1 << PARKING                                     /* resume_group */
  :: wanted = 1 << TABLE | 1 << PARKING                        /* set_group_limits, alter_queue */
  fi;
  lock_limits();
  atomic {
    if :: wanted & (1 << PARKING) -> lifts = 1; unpark() :: else fi;
    wanted = 0
  }
}

/* _retry_unparks and _recheck_groups */
inline recheck() {
  d_step { deletes = records; records = 0 };
  if
  :: deletes > 0 ->
    inserts = !is_shareable & RECORD_KEPT;
    d_step { if :: lifted -> unpark() :: else fi }
  :: else
  fi
}

active [SESSIONS] proctype session() {
  byte i, wanted, taken, awaited, deletes;
  bit lifts, inserts, changing, may_start;

  if
  :: park()
  :: change()
  :: recheck()
  :: d_step { !has_long_transaction -> has_long_transaction = 1 };
    if
    :: park()
    :: d_step { is_free(TABLE) -> owner[TABLE] = me }          /* create_queue */
    :: d_step { is_free(PARKING) -> owner[PARKING] = me }      /* resume_group */
    fi;
    change()
  fi;
  atomic { commit_or_roll_back(); ended++ }
}

/* Runs maintenance after all other transactions have ended. */
active proctype last() {
  byte i, deletes;
  bit lifts, inserts;

  ended == SESSIONS;
  recheck();
  d_step { end_transaction(true) };
  assert(!(lifted && parked))
}
