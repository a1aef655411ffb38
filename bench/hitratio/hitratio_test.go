package hitratio

import (
	"flag"
	"math/rand/v2"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

var (
	requests = flag.Int("requests", 150_000, "number of GET requests")
	limit    = flag.String("limit", "5mb", "maxmemory for both servers")
	skew     = flag.Float64("skew", 1.01, "Zipf exponent; must be above 1")
)

const (
	keys         = 1_000_000
	valueSize    = 100
	batch        = 256 // requests per pipeline
	replyTimeout = time.Minute
	// tolerance is how far Troupe's hit ratio may fall below redis-server's, to allow for noise in a short run.
	tolerance = 0.01
)

func TestHitRatio(t *testing.T) {
	slowtest.Nightly(t)
	for _, policy := range []string{"allkeys-lru", "allkeys-lfu"} {
		t.Run(policy, func(t *testing.T) {
			// Both servers evict by random sampling, so a single short run can be worse by chance.
			const tries = 5
			for try := 1; ; try++ {
				redis, troupe := compare(t, policy)
				if troupe >= redis-tolerance {
					return
				}
				if try == tries {
					t.Fatalf("hit ratio: troupe %.2f%%, redis-server %.2f%%", 100*troupe, 100*redis)
				}
			}
		})
	}
}

// compare sends the same requests to redis-server and Troupe, and returns their hit ratios.
func compare(t *testing.T, policy string) (redis, troupe float64) {
	t.Helper()
	servers := []*cache{
		newCache(t, target.StartRedis8(t).Addr, policy),
		newCache(t, target.Start(t, target.Options{}).Addr, policy),
	}
	random := rand.New(rand.NewPCG(1, 2))
	zipf := rand.NewZipf(random, *skew, 1, keys-1)
	for n := 0; n < *requests; n += batch {
		keyNames := make([]string, batch)
		for i := range keyNames {
			// Scatter the ranks, so that popular keys do not have adjacent names.
			keyNames[i] = "key:" + strconv.FormatUint(zipf.Uint64()*2654435761%keys, 10)
		}
		for _, c := range servers {
			c.request(keyNames, n >= *requests/2) // the first half warms up the cache
		}
	}
	for _, c := range servers {
		if v, err := c.conn.Do(replyTimeout, "INFO"); err != nil || strings.Contains(string(v.Text), "evicted_keys:0") {
			t.Fatalf("a server has not evicted any key (error: %v); lower -limit or raise -requests", err)
		}
	}
	redis, troupe = servers[0].ratio(), servers[1].ratio()
	t.Logf("%s, %s: redis-server hit %.2f%% with %s keys, troupe hit %.2f%% with %s keys", policy, *limit,
		100*redis, servers[0].do("DBSIZE"), 100*troupe, servers[1].do("DBSIZE"))
	return redis, troupe
}

// cache is a client that uses a server as a cache.
type cache struct {
	t              *testing.T
	conn           *client.Conn
	requests, hits int
}

func newCache(t *testing.T, addr, policy string) *cache {
	t.Helper()
	conn, err := client.Dial(addr, replyTimeout)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	c := &cache{t: t, conn: conn}
	if got := c.do("CONFIG", "SET", "maxmemory", *limit, "maxmemory-policy", policy); got != "+OK" {
		t.Fatal(got)
	}
	return c
}

func (c *cache) do(args ...string) string {
	c.t.Helper()
	v, err := c.conn.Do(replyTimeout, args...)
	if err != nil {
		c.t.Fatal(err)
	}
	return v.Format()
}

func (c *cache) ratio() float64 { return float64(c.hits) / float64(c.requests) }

// request reads the keys and sets those that miss. If measured is set, it also updates the hit counts.
func (c *cache) request(keyNames []string, measured bool) {
	c.t.Helper()
	var gets, sets []byte
	for _, key := range keyNames {
		gets = append(gets, client.Command([]byte("GET"), []byte(key))...)
	}
	missed := 0
	for i, v := range c.pipeline(gets, len(keyNames)) {
		if v.Nil {
			sets = append(sets, client.Command([]byte("SET"), []byte(keyNames[i]), value)...)
			missed++
		}
	}
	for _, v := range c.pipeline(sets, missed) {
		if got := v.Format(); v.Kind != client.Simple {
			c.t.Fatal(got)
		}
	}
	if measured {
		c.requests, c.hits = c.requests+len(keyNames), c.hits+len(keyNames)-missed
	}
}

var value = []byte(strings.Repeat("v", valueSize))

func (c *cache) pipeline(commands []byte, n int) []client.Value {
	c.t.Helper()
	if err := c.conn.SendRaw(commands); err != nil {
		c.t.Fatal(err)
	}
	replies := make([]client.Value, n)
	for i := range replies {
		var err error
		if replies[i], err = c.conn.Read(replyTimeout); err != nil {
			c.t.Fatal(err)
		}
	}
	return replies
}
