package session_test

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

func (c *rawClient) infoInt(field string) int {
	c.t.Helper()
	n, err := strconv.Atoi(c.info(field))
	if err != nil {
		c.t.Fatal(err)
	}
	return n
}

// combinedBy sends a pipeline several times, so that its key becomes hot. It returns the replies to the last one, and
// how many of its reads joined a request.
func (c *rawClient) combinedBy(p pipeline) (replies []string, joined int) {
	c.t.Helper()
	for range 3 {
		c.doAll(p)
	}
	before := c.infoInt("troupe_reads_combined")
	replies = c.doAll(p)
	return replies, c.infoInt("troupe_reads_combined") - before
}

func times(n int, args ...string) pipeline { return slices.Repeat(pipeline{args}, n) }

func TestWhichReadsAreCombined(t *testing.T) {
	t.Parallel()
	tc := newTestCluster(t, 2, false)
	key, set, large := keyInShard(1, 0), keyInShard(1, 1), keyInShard(1, 2)
	tc.dial(0).doAll(pipeline{
		{"SET", key, "value"}, {"SADD", set, "a", "b"}, {"SET", large, strings.Repeat("x", 9000)},
	})
	get := times(8, "GET", key)
	for _, test := range []struct {
		name, setup string
		reads       pipeline
		want        int
	}{
		{"identical reads", "PING", get, 7},
		{"other arguments", "PING", pipeline{{"GETRANGE", key, "0", "1"}, {"GETRANGE", key, "0", "2"}}, 0},
		{"another read in between", "PING", pipeline{get[0], {"STRLEN", key}, get[0]}, 0},
		{"random replies", "PING", times(8, "SRANDMEMBER", set), 0},
		{"a pipeline of large replies", "PING", times(8, "GET", large), 0},
		{"tracking", "CLIENT TRACKING ON", get, 0},
		{"broadcast tracking", "CLIENT TRACKING ON BCAST", get, 0},
		{"no touch", "CLIENT NO-TOUCH ON", get, 0},
		{"strict order", "CONFIG SET pipeline-order strict", get, 0},
	} {
		c := tc.dial(0)
		c.do(strings.Fields(test.setup)...)
		if _, joined := c.combinedBy(test.reads); joined != test.want {
			t.Errorf("%s: %d reads joined a request, want %d", test.name, joined, test.want)
		}
	}
}

func TestCombinedReadsKeepOrderAndStatistics(t *testing.T) {
	t.Parallel()
	tc := newTestCluster(t, 2, false)
	c, primary, key, missing := tc.dial(0), tc.dial(1), keyInShard(1, 0), keyInShard(1, 1)
	c.do("SET", key, "0")
	get := times(2, "GET", key)
	replies, joined := c.combinedBy(
		slices.Concat(get, times(1, "INCR", key), get, times(1, "EVAL", declaredIncr, "1", key), get))
	if want := []string{"$6", "$6", ":7", "$7", "$7", ":8", "$8", "$8"}; !slices.Equal(replies, want) || joined == 0 {
		t.Errorf("got %q, want %q; %d reads joined a request", replies, want, joined)
	}
	hits, misses := primary.infoInt("keyspace_hits"), primary.infoInt("keyspace_misses")
	c.combinedBy(times(10, "GET", key))
	c.combinedBy(times(5, "GET", missing))
	tc.await("every read to be counted", func() bool {
		return primary.infoInt("keyspace_hits") == hits+40 && primary.infoInt("keyspace_misses") == misses+20
	})
}

func TestCombinedReadsAfterBrokenConnection(t *testing.T) {
	t.Parallel()
	tc, proxies := newProxiedCluster(t, 2)
	tc.changeTopology(func(topo *topology.Topology) { topo.ReplicationFactor = 2 }) // Otherwise no read is repeated.
	tc.applyTopology(0)
	c, key, value := tc.dial(0), keyInShard(1, 0), "value"
	c.do("SET", key, value)
	get := times(4, "GET", key)
	c.combinedBy(get)
	proxies[1].dropResponse.Store(&value)
	if replies := c.doAll(get); !slices.Equal(replies, slices.Repeat([]string{"$value"}, 4)) {
		t.Errorf("the reads were not repeated: %q", replies)
	}
	c.combinedBy(get)
	proxies[1].dropResponse.Store(&value)
	if replies := c.doAll(append(get, []string{"SET", key, "later"})); slices.Contains(replies, "$later") {
		t.Errorf("a repeated read observed a later write: %q", replies)
	}
}

// TestConcurrentReadsOfHotKey verifies that clients with different databases, protocols and permissions each get their
// own answer, and never one from before an acknowledged write.
func TestConcurrentReadsOfHotKey(t *testing.T) {
	t.Parallel()
	tc := newTestCluster(t, 2, false)
	admin, writer, key := tc.dial(0), tc.dial(1), keyInShard(1, 0)
	admin.expect("ACL SETUSER limited on nopass +@all ~other", "+OK")
	writer.do("SET", key, "0")
	var acknowledged atomic.Int64
	var readers sync.WaitGroup
	for _, variant := range slices.Repeat([]struct{ setup, want string }{
		{"PING", ""}, {"PING", ""}, {"HELLO 3", ""}, {"SELECT 1", "nil"}, {"SELECT 1,HELLO 3", "_"},
		{"AUTH limited x", "-NOPERM"},
	}, 4) {
		c := tc.dial(0)
		for setup := range strings.SplitSeq(variant.setup, ",") {
			c.do(strings.Fields(setup)...)
		}
		readers.Go(func() {
			for range 200 {
				atLeast := acknowledged.Load()
				got := c.do("GET", key)
				n, err := strconv.ParseInt(strings.TrimPrefix(got, "$"), 10, 64)
				if !strings.HasPrefix(got, variant.want) || variant.want == "" && (err != nil || n < atLeast) {
					t.Errorf("after %s and %d writes: got %s", variant.setup, atLeast, got)
					return
				}
			}
		})
	}
	for range 200 {
		writer.do("INCR", key)
		acknowledged.Add(1)
	}
	readers.Wait()
	t.Logf("%d reads joined a request", admin.infoInt("troupe_reads_combined"))
}
