package robustness

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/gateway/client"
)

// The outcomes of a transaction, as observed by its client.
const (
	txnCommitted = "committed"
	txnRejected  = "rejected"
	txnUnknown   = "unknown"
)

// An appendTxn is a transaction that appends its tag to several lists.
type appendTxn struct {
	tag     string
	lists   []string
	outcome string
}

// An appendWorkload runs concurrent appendTxns on lists spread over all nodes.
type appendWorkload struct {
	c         *cluster
	primaryOf map[string]*node
	lists     []string
	stop      chan struct{}
	wg        sync.WaitGroup
	mu        sync.Mutex
	finished  []appendTxn
}

const (
	listsPerNode   = 3
	writersPerNode = 3
)

func newAppendWorkload(c *cluster, round int) *appendWorkload {
	c.t.Helper()
	wl := &appendWorkload{c: c, primaryOf: map[string]*node{}, stop: make(chan struct{})}
	st := c.nodes[0].mustStatus()
	for _, n := range c.nodes {
		number, found := memberOf(st, n.name).Number, 0
		for _, s := range st.Shards {
			if s.Primary == number && found < listsPerNode {
				list := keyInShard(fmt.Sprintf("book%d:", round), s.Shard, len(st.Shards))
				wl.primaryOf[list] = n
				wl.lists = append(wl.lists, list)
				found++
			}
		}
	}
	return wl
}

// start starts the writers on each node. A writer exits when its node dies, instead of switching to another node.
func (wl *appendWorkload) start(seed uint64) {
	for i := range writersPerNode * len(wl.c.nodes) {
		via := wl.c.nodes[i%len(wl.c.nodes)]
		client, r := via.client(1), rand.New(rand.NewPCG(seed, uint64(i)))
		wl.wg.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-wl.stop:
					return
				default:
				}
				t := appendTxn{tag: fmt.Sprintf("%d.%d", i, n)}
				for _, b := range r.Perm(len(wl.lists))[:2+r.IntN(2)] {
					t.lists = append(t.lists, wl.lists[b])
				}
				err := runAppendTxn(client, &t, r.IntN(2) == 0)
				if !wl.recordOutcome(&t, err) && via.exited() {
					return
				}
			}
		})
	}
}

// runAppendTxn runs the transaction, either as a script or with MULTI and EXEC.
func runAppendTxn(client *redis.Client, t *appendTxn, script bool) error {
	ctx := context.Background()
	if script {
		return client.Eval(ctx, `for _, k in ipairs(KEYS) do redis.call('RPUSH', k, ARGV[1]) end`, t.lists, t.tag).Err()
	}
	_, err := client.TxPipelined(ctx, func(p redis.Pipeliner) error {
		for _, list := range t.lists {
			p.RPush(ctx, list, t.tag)
		}
		return nil
	})
	return err
}

// recordOutcome records the outcome of a transaction and reports whether the connection is still open.
func (wl *appendWorkload) recordOutcome(t *appendTxn, err error) bool {
	var fromServer redis.Error
	connected := true
	switch {
	case err == nil || errors.Is(err, redis.Nil): // the script returns nil
		t.outcome = txnCommitted
	case errors.As(err, &fromServer) && strings.HasPrefix(err.Error(), "CLUSTERDOWN"):
		t.outcome = txnRejected
	case errors.As(err, &fromServer) && strings.HasPrefix(err.Error(), "UNKNOWN"):
		t.outcome = txnUnknown
	case errors.As(err, &fromServer):
		wl.c.t.Errorf("%v: %v", t.lists, err)
		fallthrough
	default:
		t.outcome, connected = txnUnknown, false
	}
	wl.mu.Lock()
	wl.finished = append(wl.finished, *t)
	wl.mu.Unlock()
	return connected
}

// probeLists writes to every list on the surviving nodes and returns the highest latency. No write may hang. While the
// victim is down, a write may be rejected: the list may be locked by an in-doubt transaction, which the victim might
// have prepared.
func (wl *appendWorkload) probeLists(victim, via *node, victimIsDown bool) time.Duration {
	wl.c.t.Helper()
	var wg sync.WaitGroup
	var longest atomic.Int64
	for _, list := range wl.lists {
		if wl.primaryOf[list] == victim {
			continue
		}
		wg.Go(func() {
			conn, err := client.Dial(via.addr(), replyTimeout)
			if err != nil {
				wl.c.t.Error(err)
				return
			}
			defer conn.Close()
			// A write to an in-doubt list is rejected only after the victim has been declared down, the participant has
			// stopped polling the victim, and the gateway has stopped retrying. Together these steps can exceed
			// replyTimeout.
			start := time.Now()
			v, err := conn.Do(waitTimeout, "RPUSH", list, "probe")
			took := time.Since(start)
			inDoubt := victimIsDown && strings.HasPrefix(string(v.Text), "CLUSTERDOWN")
			if err != nil || !inDoubt && (v.Kind == client.Error || took > replyTimeout) {
				wl.c.t.Errorf("after another node crashed, RPUSH %s replied %s %v after %v",
					list, v.Format(), err, took)
			} else if int64(took) > longest.Load() {
				longest.Store(int64(took))
			}
		})
	}
	wg.Wait()
	return time.Duration(longest.Load())
}

// checkAtomicity checks that each transaction appears in either all or none of its surviving lists, consistent with the
// outcome that its client observed.
func (wl *appendWorkload) checkAtomicity(victim, via *node) {
	wl.c.t.Helper()
	client, ctx := via.client(1), testContext(wl.c.t)
	content := map[string][]string{}
	for _, list := range wl.lists {
		if wl.primaryOf[list] == victim {
			continue
		}
		tags, err := client.LRange(ctx, list, 0, -1).Result()
		if err != nil {
			wl.c.t.Errorf("%s: %v", list, err)
		}
		if slices.Sort(tags); len(slices.Compact(slices.Clone(tags))) != len(tags)-countOf(tags, "probe")+1 {
			wl.c.t.Errorf("%s contains a duplicate tag", list)
		}
		content[list] = tags
	}
	count := map[string]int{}
	for _, t := range wl.finished {
		count[t.outcome]++
		present, surviving := 0, 0
		for _, list := range t.lists {
			if tags, ok := content[list]; ok {
				surviving++
				if _, found := slices.BinarySearch(tags, t.tag); found {
					present++
				}
			}
		}
		if present != 0 && present != surviving || t.outcome == txnCommitted && present != surviving ||
			t.outcome == txnRejected && present != 0 {
			wl.c.t.Errorf("transaction %s on %v (%s) appears in %d of its %d surviving lists",
				t.tag, t.lists, t.outcome, present, surviving)
		}
	}
	wl.c.t.Logf("transaction outcomes: %v", count)
	if count[txnCommitted] == 0 || count[txnRejected] == 0 {
		wl.c.t.Error("the test is inconclusive: it needs both committed and rejected transactions")
	}
}

func countOf(tags []string, tag string) (n int) {
	for _, t := range tags {
		if t == tag {
			n++
		}
	}
	return n
}

// TestClusterResolvesTransactionsAfterCrash kills a node while it is coordinating and participating in transactions.
// Each transaction must be atomic, and no locks may remain once the node has restarted.
func TestClusterResolvesTransactionsAfterCrash(t *testing.T) {
	t.Parallel()
	seed := testSeed(t)
	c := startCluster(t, 3, "--replication-factor", "1") // with replication, hardly any transaction would fail
	c.losesData = true
	for round := range *crashes {
		victim, others := c.awaitLeader()
		if round%2 == 0 {
			victim, others = others[0], []*node{others[1], victim}
		}
		wl := newAppendWorkload(c, round)
		wl.start(seed + uint64(round))
		time.Sleep(500 * time.Millisecond)
		victim.kill()
		longest := wl.probeLists(victim, others[0], true)
		t.Logf("after %s crashed, all lists responded within %v", victim.name, longest)
		c.awaitState(others[0], victim, "down")
		time.Sleep(200 * time.Millisecond)
		close(wl.stop)
		wl.wg.Wait()
		victim.start()
		victim.awaitStart()
		c.awaitBalanced(c.nodes...)
		for _, list := range wl.lists {
			c.awaitServed(others[0], list)
		}
		wl.probeLists(victim, others[0], false)
		wl.checkAtomicity(victim, others[0])
	}
}
