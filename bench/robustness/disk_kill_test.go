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

// account writes what only grows, on nodes that are killed, and remembers what was acknowledged.
type durabilityWorkload struct {
	t       *testing.T
	c       *cluster
	writers []*durabilityWriter
	wg      sync.WaitGroup
	done    chan struct{}
}

// accountWriter has keys of its own. Each step adds 1 to a counter, appends to a list, and sets two keys to one value.
type durabilityWriter struct {
	id           int
	client       *redis.Client
	next         int          // number of the next step
	ackedIncrs   int          // acknowledged increments
	unknownIncrs int          // increments that may have been made
	appended     []string     // what was asked for, in order
	ackedAppends map[int]bool // indexes in appended that were acknowledged
	ackedPair    int          // the last acknowledged value of the pair
}

const durabilityWriters = 6

func newDurabilityWorkload(t *testing.T, c *cluster) *durabilityWorkload {
	l := &durabilityWorkload{t: t, c: c}
	for i := range durabilityWriters {
		l.writers = append(l.writers, &durabilityWriter{id: i, client: c.nodes[i%len(c.nodes)].client(1), ackedAppends: map[int]bool{}})
	}
	return l
}

// begin starts the writers, which go on until end.
func (l *durabilityWorkload) start() {
	l.done = make(chan struct{})
	for _, w := range l.writers {
		l.wg.Go(func() {
			for {
				select {
				case <-l.done:
					return
				default:
					w.step(l.t)
				}
			}
		})
	}
}

func (l *durabilityWorkload) stop() {
	close(l.done)
	l.wg.Wait()
}

// keys are on any shards.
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
		t.Errorf("half an MSET: %v", both)
	}
}

// notDone tells whether a command was certainly not carried out.
func notExecuted(err error) bool {
	var e redis.Error
	return errors.Is(err, syscall.ECONNREFUSED) || errors.As(err, &e) && !strings.HasPrefix(e.Error(), "UNKNOWN")
}

// check compares what the nodes have with what they have acknowledged.
func (l *durabilityWorkload) check() {
	l.t.Helper()
	for _, w := range l.writers {
		ctx, from := l.t.Context(), l.c.nodes[(w.id+1)%len(l.c.nodes)].client(1)
		if n, _ := from.Get(ctx, w.key("counter")).Int(); n < w.ackedIncrs || n > w.ackedIncrs+w.unknownIncrs {
			l.t.Errorf("%s is %d: %d increments were acknowledged, and %d may have been made", w.key("counter"), n, w.ackedIncrs, w.unknownIncrs)
		}
		list, err := from.LRange(ctx, w.key("list"), 0, -1).Result()
		if err != nil {
			l.t.Fatal(err)
		}
		for i, at := 0, 0; i < len(w.appended); i++ {
			if at < len(list) && list[at] == w.appended[i] {
				at++
			} else if w.ackedAppends[i] {
				l.t.Errorf("%s has no %s, which was acknowledged", w.key("list"), w.appended[i])
				break
			}
			if i == len(w.appended)-1 && at != len(list) {
				l.t.Errorf("%s has %d elements too many", w.key("list"), len(list)-at)
			}
		}
		both, err := from.MGet(ctx, w.key("one"), w.key("other")).Result()
		if err != nil || both[0] != both[1] {
			l.t.Errorf("an MSET has left %v, %v", both, err)
		} else if n, _ := strconv.Atoi(fmt.Sprint(both[0])); n < w.ackedPair {
			l.t.Errorf("%d was acknowledged as a pair, and it is %d", w.ackedPair, n)
		}
	}
}

// TestKilledNodesKeepWhatTheyAcknowledged: nodes with disks are killed at any moment under load, also while they make
// checkpoints, and started again.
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
	l := newDurabilityWorkload(t, c)
	for round := range rounds {
		l.start()
		go func() { _, _ = c.nodes[0].do("BGREWRITEAOF") }()
		time.Sleep(200*time.Millisecond + rand.N(500*time.Millisecond))
		victims := slices.Clone(c.nodes)
		rand.Shuffle(len(victims), func(i, k int) { victims[i], victims[k] = victims[k], victims[i] })
		if round%2 == 1 { // else all at once
			victims = victims[:1]
		}
		for _, n := range victims {
			n.kill()
		}
		l.stop()
		c.start(victims...)
		c.awaitBalanced(c.nodes...)
		l.check()
	}
}

// report logs how much was written.
func (l *durabilityWorkload) report() {
	acked, unknown := 0, 0
	for _, w := range l.writers {
		acked, unknown = acked+w.ackedIncrs+len(w.ackedAppends), unknown+w.unknownIncrs+len(w.appended)-len(w.ackedAppends)
	}
	l.t.Logf("%d increments and pushes were acknowledged; the outcome of %d was unknown", acked, unknown)
}
