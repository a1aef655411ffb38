package hotkey

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

// jobs verifies that each job of a queue is delivered exactly once. It is safe for concurrent use.
type jobs struct {
	lastID atomic.Int64
	// pending maps the ID of each undelivered job to a channel that its delivery closes. A producer has at most one.
	pending sync.Map
}

// produce enqueues a new job, and waits until a worker has received it.
func (j *jobs) produce(ctx context.Context, enqueue func(id string) error) error {
	id, delivered := strconv.FormatInt(j.lastID.Add(1), 10), make(chan struct{})
	j.pending.Store(id, delivered)
	if err := enqueue(id); err != nil {
		return err
	}
	select {
	case <-delivered:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-time.After(stallTimeout):
		return fmt.Errorf("job %s did not reach a worker within %v", id, stallTimeout)
	}
}

// deliver records that a worker has received a job.
func (j *jobs) deliver(id string) error {
	delivered, ok := j.pending.LoadAndDelete(id)
	if !ok {
		return fmt.Errorf("job %.80q was delivered twice, or was never enqueued", id)
	}
	close(delivered.(chan struct{}))
	return nil
}

const (
	// clientsPerProducer leaves three workers for each producer. A job takes two round trips of a worker and one of a
	// producer, so some workers are always blocked.
	clientsPerProducer = 4
	// stopJob ends the worker that receives it.
	stopJob = "stop"
)

// listQueue is a reliable queue: a worker moves a job from one list to another, and removes it when it is done.
type listQueue struct {
	jobs
	waiting, active string // keys
}

// startBLMove runs a listQueue with at least one producer and one worker. A request lasts from the push of a job to its
// delivery.
func startBLMove(s *Session) error {
	conns, err := s.dial(max(s.options.Clients, 2))
	if err != nil {
		return err
	}
	q := &listQueue{waiting: s.prefix + ":waiting", active: s.prefix + ":active"}
	s.keys = []string{q.waiting, q.active}
	producers := max(len(conns)/clientsPerProducer, 1)
	for _, c := range conns[:producers] {
		push := func(id string) error { return q.push(c, id) }
		s.clients = append(s.clients, func() error { return q.produce(s.ctx, push) })
	}
	for _, c := range conns[producers:] {
		s.startWorker(func() error { return q.work(c) })
	}
	s.check = func() error {
		c := conns[0]
		if err := q.push(c, slices.Repeat([]string{stopJob}, len(conns)-producers)...); err != nil {
			return err
		}
		s.awaitWorkers()
		return errors.Join(c.expect(0, "LLEN", q.waiting), c.expect(0, "LLEN", q.active))
	}
	return nil
}

func (q *listQueue) push(c *conn, ids ...string) error {
	_, err := c.do(append(command{"LPUSH", q.waiting}, ids...))
	return err
}

func (q *listQueue) work(c *conn) error {
	for {
		v, err := c.do(command{"BLMOVE", q.waiting, q.active, "RIGHT", "LEFT", "5"})
		if err != nil {
			return err
		}
		if v.Nil {
			continue
		}
		id := string(v.Text)
		if id != stopJob {
			if err := q.deliver(id); err != nil {
				return err
			}
		}
		if err := c.expect(1, "LREM", q.active, "1", id); err != nil || id == stopJob {
			return err
		}
	}
}

// awaitWorkers waits for workers that have been told to stop, and fails the session if they do not.
func (s *Session) awaitWorkers() {
	timer := time.AfterFunc(stallTimeout, func() {
		s.fail(fmt.Errorf("the workers did not finish within %v", stallTimeout))
	})
	defer timer.Stop()
	s.workers.Wait()
}
