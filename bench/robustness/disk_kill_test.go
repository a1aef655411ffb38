package robustness

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// A durabilityWorkload writes increasing values while nodes are killed, and records which writes were acknowledged.
type durabilityWorkload struct {
	t       *testing.T
	c       *cluster
	writers []*durabilityWriter
	wg      sync.WaitGroup
	done    chan struct{}
}

// A durabilityWriter writes its own keys. Each step increments a counter, appends to a list, and sets two keys to the
// same value.
type durabilityWriter struct {
	id           int
	client       *redis.Client
	next         int          // number of the latest step
	ackedIncrs   int          // acknowledged increments
	unknownIncrs int          // increments with an unknown outcome
	appended     []string     // elements that may have been appended, in order
	ackedAppends map[int]bool // indexes of the acknowledged elements in appended
	ackedPair    int          // the last acknowledged value of the two keys set by MSET
}

const durabilityWriters = 6

func newDurabilityWorkload(t *testing.T, c *cluster) *durabilityWorkload {
	wl := &durabilityWorkload{t: t, c: c}
	for i := range durabilityWriters {
		wl.writers = append(wl.writers,
			&durabilityWriter{id: i, client: c.nodes[i%len(c.nodes)].client(1), ackedAppends: map[int]bool{}})
	}
	return wl
}

// start starts the writers, which run until stop is called.
func (wl *durabilityWorkload) start() {
	wl.done = make(chan struct{})
	for _, w := range wl.writers {
		wl.wg.Go(func() {
			for {
				select {
				case <-wl.done:
					return
				default:
					w.step(wl.t)
				}
			}
		})
	}
}

func (wl *durabilityWorkload) stop() {
	close(wl.done)
	wl.wg.Wait()
}

// key returns the name of one of the writer's keys, which may be on any shard.
func (w *durabilityWriter) key(kind string) string { return fmt.Sprint(kind, w.id) }

func (w *durabilityWriter) step(t *testing.T) {
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	w.next++
	switch err := w.client.Incr(ctx, w.key("counter")).Err(); {
	case err == nil:
		w.ackedIncrs++
	case errors.Is(err, syscall.ECONNREFUSED):
		time.Sleep(pollInterval)
		return
	case !notExecuted(err):
		w.unknownIncrs++
	}
	err := w.client.RPush(ctx, w.key("list"), w.next).Err()
	if err == nil {
		w.ackedAppends[len(w.appended)] = true
	}
	if err == nil || !notExecuted(err) {
		w.appended = append(w.appended, strconv.Itoa(w.next))
	}
	if err := w.client.MSet(ctx, w.key("one"), w.next, w.key("other"), w.next).Err(); err == nil {
		w.ackedPair = w.next
	}
	if both, err := w.client.MGet(ctx, w.key("one"), w.key("other")).Result(); err == nil && both[0] != both[1] {
		t.Errorf("partially applied MSET: %v", both)
	}
}

// notExecuted reports whether err guarantees that the command was not executed.
func notExecuted(err error) bool {
	var e redis.Error
	return errors.Is(err, syscall.ECONNREFUSED) || errors.As(err, &e) && !strings.HasPrefix(e.Error(), "UNKNOWN")
}

// check compares the stored data with the acknowledged writes.
func (wl *durabilityWorkload) check() {
	wl.t.Helper()
	for _, w := range wl.writers {
		ctx, from := wl.t.Context(), wl.c.nodes[(w.id+1)%len(wl.c.nodes)].client(1)
		if n, _ := from.Get(ctx, w.key("counter")).Int(); n < w.ackedIncrs || n > w.ackedIncrs+w.unknownIncrs {
			wl.t.Errorf("%s is %d, but %d increments were acknowledged and %d have an unknown outcome",
				w.key("counter"), n, w.ackedIncrs, w.unknownIncrs)
		}
		list, err := from.LRange(ctx, w.key("list"), 0, -1).Result()
		if err != nil {
			wl.t.Fatal(err)
		}
		for i, at := 0, 0; i < len(w.appended); i++ {
			if at < len(list) && list[at] == w.appended[i] {
				at++
			} else if w.ackedAppends[i] {
				wl.t.Errorf("%s is missing the acknowledged element %s", w.key("list"), w.appended[i])
				break
			}
			if i == len(w.appended)-1 && at != len(list) {
				wl.t.Errorf("%s has %d unexpected elements", w.key("list"), len(list)-at)
			}
		}
		both, err := from.MGet(ctx, w.key("one"), w.key("other")).Result()
		if err != nil || both[0] != both[1] {
			wl.t.Errorf("partially applied MSET: %v, %v", both, err)
		} else if n, _ := strconv.Atoi(fmt.Sprint(both[0])); n < w.ackedPair {
			wl.t.Errorf("MSET of %d was acknowledged, but the keys hold %d", w.ackedPair, n)
		}
	}
}

// TestKilledNodesKeepAcknowledgedWrites kills and restarts persistent nodes at random times under load, including
// during checkpoints.
func TestKilledNodesKeepAcknowledgedWrites(t *testing.T) {
	for _, c := range []struct{ nodes, rounds int }{{1, 5}, {3, 4}} {
		t.Run(fmt.Sprint(c.nodes, " nodes"), func(t *testing.T) {
			t.Parallel()
			killAndCheck(t, c.nodes, c.rounds)
		})
	}
}

func killAndCheck(t *testing.T, nodes, rounds int) {
	c := newCluster(t, nodes)
	for _, n := range c.nodes {
		n.dir = t.TempDir()
	}
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	wl := newDurabilityWorkload(t, c)
	for round := range rounds {
		wl.start()
		go func() { _, _ = c.nodes[0].do("BGREWRITEAOF") }()
		time.Sleep(200*time.Millisecond + rand.N(500*time.Millisecond))
		victims := slices.Clone(c.nodes)
		rand.Shuffle(len(victims), func(i, k int) { victims[i], victims[k] = victims[k], victims[i] })
		if round%2 == 1 { // even rounds kill all nodes
			victims = victims[:1]
		}
		for _, n := range victims {
			n.kill()
		}
		wl.stop()
		c.start(victims...)
		c.awaitBalanced(c.nodes...)
		wl.check()
	}
}

// report logs the number of writes.
func (wl *durabilityWorkload) report() {
	acked, unknown := 0, 0
	for _, w := range wl.writers {
		acked += w.ackedIncrs + len(w.ackedAppends)
		unknown += w.unknownIncrs + len(w.appended) - len(w.ackedAppends)
	}
	wl.t.Logf("%d increments and pushes were acknowledged; %d had an unknown outcome", acked, unknown)
}
