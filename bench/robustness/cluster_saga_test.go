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
	txnCommitted = "booked"
	txnRejected  = "refused"
	txnUnknown   = "unsure"
)

// An appendTxn is a transaction that appends its tag to several lists.
type appendTxn struct {
	tag     string
	lists   []string
	outcome string
}

// An appendWorkload runs concurrent appendTxns on lists that are spread over all nodes.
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
	l := &appendWorkload{c: c, primaryOf: map[string]*node{}, stop: make(chan struct{})}
	st := c.nodes[0].mustStatus()
	for _, n := range c.nodes {
		number, found := memberOf(st, n.name).Number, 0
		for _, s := range st.Shards {
			if s.Primary == number && found < listsPerNode {
				list := keyInShard(fmt.Sprintf("book%d:", round), s.Shard, len(st.Shards))
				l.primaryOf[list] = n
				l.lists = append(l.lists, list)
				found++
			}
		}
	}
	return l
}

// start starts the writers on each node. A writer exits when its node dies, instead of switching to another node.
func (l *appendWorkload) start(seed uint64) {
	for i := range writersPerNode * len(l.c.nodes) {
		via := l.c.nodes[i%len(l.c.nodes)]
		client, r := via.client(1), rand.New(rand.NewPCG(seed, uint64(i)))
		l.wg.Go(func() {
			for n := 0; ; n++ {
				select {
				case <-l.stop:
					return
				default:
				}
				t := appendTxn{tag: fmt.Sprintf("%d.%d", i, n)}
				for _, b := range r.Perm(len(l.lists))[:2+r.IntN(2)] {
					t.lists = append(t.lists, l.lists[b])
				}
				err := runAppendTxn(client, &t, r.IntN(2) == 0)
				if !l.recordOutcome(&t, err) && via.exited() {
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
		for _, b := range t.lists {
			p.RPush(ctx, b, t.tag)
		}
		return nil
	})
	return err
}

// recordOutcome records the outcome of a transaction and reports whether the connection is still open.
func (l *appendWorkload) recordOutcome(t *appendTxn, err error) bool {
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
		l.c.t.Errorf("%v: %v", t.lists, err)
		fallthrough
	default:
		t.outcome, connected = txnUnknown, false
	}
	l.mu.Lock()
	l.finished = append(l.finished, *t)
	l.mu.Unlock()
	return connected
}

// probeLists writes to every list on the surviving nodes and returns the highest latency. While the victim is down, a
// list may be in doubt, because the victim might be alive and prepared, but no write may hang.
func (l *appendWorkload) probeLists(victim, via *node, victimIsDown bool) time.Duration {
	l.c.t.Helper()
	var wg sync.WaitGroup
	var longest atomic.Int64
	for _, b := range l.lists {
		if l.primaryOf[b] == victim {
			continue
		}
		wg.Go(func() {
			conn, err := client.Dial(via.addr(), replyTimeout)
			if err != nil {
				l.c.t.Error(err)
				return
			}
			defer conn.Close()
			// A write to a list in doubt is rejected only after the victim has been declared down, the participant has
			// given up polling it, and the gateway has stopped retrying. Together that can exceed replyTimeout.
			start := time.Now()
			v, err := conn.Do(waitTimeout, "RPUSH", b, "probe")
			took := time.Since(start)
			inDoubt := victimIsDown && strings.HasPrefix(string(v.Text), "CLUSTERDOWN")
			if err != nil || !inDoubt && (v.Kind == client.Error || took > replyTimeout) {
				l.c.t.Errorf("after another node crashed, RPUSH %s replied %s %v after %v", b, v.Format(), err, took)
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
func (l *appendWorkload) checkAtomicity(victim, via *node) {
	l.c.t.Helper()
	client, ctx := via.client(1), testContext(l.c.t)
	content := map[string][]string{}
	for _, b := range l.lists {
		if l.primaryOf[b] == victim {
			continue
		}
		tags, err := client.LRange(ctx, b, 0, -1).Result()
		if err != nil {
			l.c.t.Errorf("%s: %v", b, err)
		}
		if slices.Sort(tags); len(slices.Compact(slices.Clone(tags))) != len(tags)-countOf(tags, "probe")+1 {
			l.c.t.Errorf("%s contains a duplicate tag", b)
		}
		content[b] = tags
	}
	count := map[string]int{}
	for _, t := range l.finished {
		count[t.outcome]++
		in, remaining := 0, 0
		for _, b := range t.lists {
			if tags, ok := content[b]; ok {
				remaining++
				if _, found := slices.BinarySearch(tags, t.tag); found {
					in++
				}
			}
		}
		if in != 0 && in != remaining || t.outcome == txnCommitted && in != remaining ||
			t.outcome == txnRejected && in != 0 {
			l.c.t.Errorf("transaction %s on %v (%s) appears in %d of its %d surviving lists",
				t.tag, t.lists, t.outcome, in, remaining)
		}
	}
	l.c.t.Logf("transaction outcomes: %v", count)
	if count[txnCommitted] == 0 || count[txnRejected] == 0 {
		l.c.t.Error("the test is inconclusive: it needs both committed and rejected transactions")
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
		l := newAppendWorkload(c, round)
		l.start(seed + uint64(round))
		time.Sleep(500 * time.Millisecond)
		victim.kill()
		longest := l.probeLists(victim, others[0], true)
		t.Logf("after %s crashed, all lists responded within %v", victim.name, longest)
		c.awaitState(others[0], victim, "down")
		time.Sleep(200 * time.Millisecond)
		close(l.stop)
		l.wg.Wait()
		victim.start()
		victim.awaitStart()
		c.awaitBalanced(c.nodes...)
		for _, b := range l.lists {
			c.awaitServed(others[0], b)
		}
		l.probeLists(victim, others[0], false)
		l.checkAtomicity(victim, others[0])
	}
}
