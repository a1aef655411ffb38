package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/bench/load/target"
)

const (
	// writerConns connections write once per writeInterval each, which makes 1,000 writes a second.
	writerConns   = 10
	writeInterval = 10 * time.Millisecond
	// keysPerConn is the number of keys that each connection increments in turn. Together they cover all shards.
	keysPerConn = 20
)

// counter is a number that only one connection increments.
type counter struct {
	reset, increment []string
	acknowledged     int // the value in the last reply
	unknown          int // the attempts since then, each of which may have taken effect
}

// acknowledge checks and records the reply to an increment.
func (c *counter) acknowledge(reply string) error {
	n, err := strconv.Atoi(reply)
	if err != nil || n <= c.acknowledged || n > c.acknowledged+c.unknown+1 {
		return fmt.Errorf("a write was lost or repeated: %q returned %q after %d and %d failed attempts",
			c.increment, reply, c.acknowledged, c.unknown)
	}
	c.acknowledged, c.unknown = n, 0
	return nil
}

// writerResult is what clients have seen of an operation.
type writerResult struct {
	writes, failedAttempts int
	longestWait            time.Duration // from the first attempt at a write until its success
	longestWaitAt          time.Time     // the time of that attempt
}

// writerConn is one connection of the writer.
type writerConn struct {
	writerResult
	endpoint target.Endpoint
	conn     *conn // nil while disconnected
	counters []counter
}

func newWriterConn(e target.Endpoint, number int, inLargeHash bool) *writerConn {
	w := &writerConn{endpoint: e}
	for i := range keysPerConn {
		key := fmt.Sprintf("counter:%d:%d", number, i)
		w.counters = append(w.counters, counter{reset: []string{"SET", key, "0"}, increment: []string{"INCR", key}})
	}
	if inLargeHash {
		w.counters = append(w.counters, counter{
			reset:     []string{"HSET", largeHash, element(number), "0"},
			increment: []string{"HINCRBY", largeHash, element(number), "1"},
		})
	}
	return w
}

// whileWriting runs operation while clients write through e. It fails if an acknowledged write is lost or repeated.
func whileWriting(
	ctx context.Context, e target.Endpoint, inLargeHash bool, operation func() error,
) (total writerResult, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	conns, errs := make([]*writerConn, writerConns), make([]error, writerConns)
	for i := range conns {
		w := newWriterConn(e, i, inLargeHash)
		if err := sendAll(ctx, e, len(w.counters), func(n int) []string { return w.counters[n].reset }); err != nil {
			return total, err
		}
		conns[i] = w
	}
	var ended atomic.Bool
	var wg sync.WaitGroup
	for i, w := range conns {
		wg.Go(func() {
			time.Sleep(time.Duration(i) * writeInterval / writerConns)
			errs[i] = w.run(ctx, &ended)
		})
	}
	if err = operation(); err != nil {
		cancel()
		wg.Wait()
		return total, err
	}
	ended.Store(true)
	wg.Wait()
	for _, w := range conns {
		total.writes, total.failedAttempts = total.writes+w.writes, total.failedAttempts+w.failedAttempts
		if w.longestWait > total.longestWait {
			total.longestWait, total.longestWaitAt = w.longestWait, w.longestWaitAt
		}
	}
	return total, errors.Join(errs...)
}

// run writes until the operation has ended, and then once more to each counter, which checks its final value.
func (w *writerConn) run(ctx context.Context, ended *atomic.Bool) error {
	defer w.disconnect()
	ticker := time.NewTicker(writeInterval)
	defer ticker.Stop()
	for left := len(w.counters); left > 0; w.writes++ {
		<-ticker.C
		if ended.Load() {
			left--
		}
		if err := w.write(ctx, &w.counters[w.writes%len(w.counters)]); err != nil {
			return err
		}
	}
	return nil
}

// write increments a counter, and tries again until it gets a number.
func (w *writerConn) write(ctx context.Context, c *counter) error {
	for began := time.Now(); ; w.failedAttempts++ {
		reply, err := w.attempt(ctx, c)
		if err == nil {
			if wait := time.Since(began); wait > w.longestWait {
				w.longestWait, w.longestWaitAt = wait, began
			}
			return c.acknowledge(reply)
		}
		if sleep(ctx, writeInterval) != nil {
			return err
		}
	}
}

func (w *writerConn) attempt(ctx context.Context, c *counter) (reply string, err error) {
	if w.conn == nil {
		if w.conn, err = dial(ctx, w.endpoint); err != nil {
			return "", err
		}
	}
	v, err := w.conn.do(c.increment...)
	if err != nil {
		c.unknown++
		w.disconnect()
	}
	return string(v.Text), err
}

func (w *writerConn) disconnect() {
	if w.conn != nil {
		w.conn.close()
		w.conn = nil
	}
}
