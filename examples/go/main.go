// A consumer of the queue "receipts". A database error ends the process: run it under a supervisor.
package main

import (
	"context"
	"database/sql"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/lib/pq"
)

const (
	queue        = "receipts"
	queryTimeout = 15 * time.Second
)

// Replace sendReceipt with your work. It returns JSON, and must stop when ctx is cancelled.
func sendReceipt(ctx context.Context, payload []byte) ([]byte, error) {
	var args struct {
		OrderID *int64  `json:"order_id"`
		Seconds float64 `json:"seconds"`
	}
	if err := json.Unmarshal(payload, &args); err != nil {
		return nil, err
	}
	if args.OrderID == nil {
		return nil, errors.New("order_id must be an integer")
	}
	log.Printf("sending receipt %d", *args.OrderID)
	select {
	case <-time.After(time.Duration(args.Seconds * float64(time.Second))):
		return json.Marshal(map[string]int64{"sent": *args.OrderID})
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

type job struct {
	id, token, leaseMs int64
	payload            []byte
	sentAt             time.Time // of the claim or the last heartbeat
}

// renew renews the lease until ctx ends, and cancels the job if the lease is lost or runs out.
func renew(ctx context.Context, cancel func(), db *sql.DB, j job) {
	for ctx.Err() == nil {
		left := milliseconds(j.leaseMs) - time.Since(j.sentAt)
		expiry := time.AfterFunc(left, cancel)
		select {
		case <-ctx.Done():
		case <-time.After(left / 3):
			j.sentAt = time.Now()
			if value[string](db, "select outcome from pgq_sql.heartbeat($1, $2)", j.id, j.token) != "extended" {
				cancel()
			}
		}
		expiry.Stop()
	}
}

// handle turns a panic into an error, so that it fails only its own job.
func handle(ctx context.Context, j job) (result []byte, err error) {
	defer func() {
		if cause := recover(); cause != nil {
			err = fmt.Errorf("panic: %v", cause)
		}
	}()
	return sendReceipt(ctx, j.payload)
}

// ack acks the job, without its result if that is invalid or too large.
func ack(db *sql.DB, j job, result []byte) (outcome string) {
	ctx, cancel := context.WithTimeout(context.Background(), queryTimeout)
	defer cancel()
	const query = "select pgq_sql.ack($1, $2, nullif($3, '')::jsonb)"
	err := db.QueryRowContext(ctx, query, j.id, j.token, string(result)).Scan(&outcome)
	var rejected *pq.Error
	if errors.As(err, &rejected) && (rejected.Code.Class() == "22" || rejected.Code == "JQ007") {
		log.Printf("job %d: result not stored: %v", j.id, err)
		return value[string](db, query, j.id, j.token, "")
	}
	check(err)
	return outcome
}

func run(ctx, stopping context.Context, db *sql.DB, j job, finished chan<- struct{}) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go renew(ctx, cancel, db, j)
	go func() {
		select {
		case <-ctx.Done():
		case <-stopping.Done(): // a SIGKILL from now on is no crash of this job
			call, end := context.WithTimeout(context.Background(), queryTimeout)
			defer end()
			_, err := db.ExecContext(call, "select pgq_sql.announce_stop(array[$1::bigint], array[$2::bigint])", j.id, j.token)
			if err != nil { // the job can finish without the announcement
				log.Printf("job %d: could not announce the stop: %v", j.id, err)
			}
		}
	}()
	var outcome string
	switch result, err := handle(ctx, j); {
	case err == nil:
		outcome = ack(db, j, result)
	case ctx.Err() != nil:
		outcome = value[string](db, "select pgq_sql.release($1, $2)", j.id, j.token)
	default:
		text := strings.ToValidUTF8(strings.ReplaceAll(err.Error(), "\x00", "\uFFFD"), "\uFFFD")
		outcome = value[string](db, "select pgq_sql.retry($1, $2, $3)", j.id, j.token, text)
	}
	log.Printf("job %d: %s", j.id, outcome)
	finished <- struct{}{}
}

func claim(session *sql.Conn, label string, n int64) (jobs []job) {
	// Shutdown must not cancel a claim, which may already have leased jobs.
	ctx, cancel := context.WithTimeout(context.Background(), queryTimeout)
	defer cancel()
	sentAt := time.Now()
	rows, err := session.QueryContext(ctx, `
		select job_id, token, payload, (extract(epoch from lease_until - observed_at) * 1000)::bigint
		from pgq_sql.claim($1, $2, $3)`, queue, label, n)
	check(err)
	for rows.Next() {
		j := job{sentAt: sentAt}
		check(rows.Scan(&j.id, &j.token, &j.payload, &j.leaseMs))
		jobs = append(jobs, j)
	}
	check(rows.Err())
	return jobs
}

// waitBegin asks producers to notify. A queue that was dropped and created again has a new channel.
func waitBegin(session *sql.Conn, listener *pq.Listener) {
	channel := value[string](session, "select pgq_sql.wait_begin($1)", queue)
	if err := listener.Listen(channel); !errors.Is(err, pq.ErrChannelAlreadyOpen) {
		check(err)
	}
}

// claimDelay returns the time to sleep after an empty claim.
func claimDelay(session *sql.Conn, maxMs int64) time.Duration {
	return milliseconds(value[int64](session, "select pgq_sql.claim_delay_ms($1, $2)", queue, maxMs))
}

// waitAdvice returns a poll interval while notifications slow down the producers' commits, or else 0.
func waitAdvice(session *sql.Conn) (pollMs int64, ends time.Time) {
	ctx, cancel := context.WithTimeout(context.Background(), queryTimeout)
	defer cancel()
	var validMs int64
	const query = "select coalesce(poll_ms, 0), valid_ms from pgq_sql.wait_advice()"
	check(session.QueryRowContext(ctx, query).Scan(&pollMs, &validMs))
	return pollMs, time.Now().Add(milliseconds(validMs))
}

// sweep takes turns with the other consumers until ctx ends. A sweep truncates expired history.
func sweep(ctx context.Context, db *sql.DB) {
	for ctx.Err() == nil {
		pause := value[float64](db, "select date_part('epoch', pgq_sql.reserve_sweep())")
		if pause == 0 {
			value[int64](db, "select count(*) from pgq_sql.sweep()")
		} else {
			time.Sleep(time.Duration(pause * float64(time.Second)))
		}
	}
}

func main() {
	concurrency := setting("CONCURRENCY", 4)
	pollMs, drainMs := setting("POLL_MS", 1000), setting("DRAIN_MS", 20000)
	host, err := os.Hostname()
	check(err)
	label := fmt.Sprintf("%s:%d", host, os.Getpid())

	db, err := sql.Open("postgres", os.Getenv("PGQ_DSN")) // heartbeats, settle calls and sweeps
	check(err)
	db.SetMaxOpenConns(10)
	db.SetMaxIdleConns(10)
	session, err := db.Conn(context.Background()) // claims; the wait_* functions need one session
	check(err)
	listener := pq.NewListener(os.Getenv("PGQ_DSN"), time.Second, time.Minute, nil)
	waitBegin(session, listener)

	// Read notifications even while busy: unread ones accumulate on the server.
	notified := make(chan struct{}, 1)
	var needsAdvice atomic.Bool
	go func() {
		for range listener.Notify {
			needsAdvice.Store(true)
			if len(notified) == 0 {
				notified <- struct{}{}
			}
		}
	}()

	stopping, restoreSignals := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	go sweep(stopping, db)
	work, abort := context.WithCancel(context.Background())
	finished := make(chan struct{}, concurrency)
	free, idle := concurrency, true
	var advisedMs int64
	var adviceEnds time.Time
	for stopping.Err() == nil {
		if time.Now().After(adviceEnds) && (needsAdvice.Swap(false) || advisedMs > 0) {
			advisedMs, adviceEnds = waitAdvice(session)
		}
		for ; len(finished) > 0; free++ {
			<-finished
		}
		var due <-chan time.Time
		if free > 0 {
			jobs := claim(session, label, free)
			for _, j := range jobs {
				free--
				go run(work, stopping, db, j, finished)
			}
			if idle && (len(jobs) > 0 || advisedMs > 0) {
				value[string](session, "select pgq_sql.wait_end($1)", queue)
				idle = false
			}
			switch {
			case len(jobs) > 0:
				continue
			case advisedMs > 0:
				due = time.After(claimDelay(session, advisedMs))
			case !idle:
				waitBegin(session, listener)
				idle = true
				continue // claim again: a job committed before wait_begin sent no notification
			default:
				due = time.After(claimDelay(session, pollMs))
			}
		}
		select {
		case <-finished:
			free++
		case <-due:
		case <-notified:
		case <-stopping.Done():
		}
	}

	restoreSignals() // a second signal ends the process
	time.AfterFunc(milliseconds(drainMs), abort)
	for ; free < concurrency; free++ {
		<-finished
	}
}

type querier interface {
	QueryRowContext(context.Context, string, ...any) *sql.Row
}

// value runs a query that returns one value.
func value[T any](db querier, query string, args ...any) (result T) {
	ctx, cancel := context.WithTimeout(context.Background(), queryTimeout)
	defer cancel()
	check(db.QueryRowContext(ctx, query, args...).Scan(&result))
	return result
}

func setting(name string, fallback int64) int64 {
	text, found := os.LookupEnv(name)
	if !found {
		return fallback
	}
	number, err := strconv.ParseInt(text, 10, 32)
	if err != nil || number < 1 {
		log.Fatalf("%s must be a positive integer", name)
	}
	return number
}

func milliseconds(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
