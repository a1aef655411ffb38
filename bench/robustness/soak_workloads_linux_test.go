package robustness

import (
	"encoding/binary"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// maxQueuedJobs is the length of the queue at which its producers wait.
const maxQueuedJobs = 200

func (c *soakClient) queuedJobs() int {
	length, _ := strconv.Atoi(string(c.do("LLEN", "queue:waiting").Text)) // The reply is an integer.
	return length
}

// produce adds a job. Its script uses undeclared keys, as the scripts of real job queues do.
func (c *soakClient) produce() {
	const add = `redis.call('HSET', ARGV[2], 'producer', ARGV[3], 'number', step, 'payload', string.rep('x', 200))
redis.call('LPUSH', 'queue:waiting', ARGV[2])`
	c.once(add, c.name("job:", c.step), c.id)
	for c.queuedJobs() > maxQueuedJobs && c.ctx.Err() == nil {
		time.Sleep(pollInterval)
	}
}

// work waits for a job, and completes all jobs in the worker's list. Those include any whose BLMOVE had an unknown
// outcome.
func (c *soakClient) work() {
	const complete = `for _, job in ipairs(redis.call('LRANGE', KEYS[1], 0, -1)) do
  local producer, number = unpack(redis.call('HMGET', job, 'producer', 'number'))
  if not producer then return redis.error_reply('ERR ' .. job .. ' was lost or delivered twice') end
  redis.call('DEL', job)
  redis.call('HINCRBY', 'queue:totals', 'count:' .. producer, 1)
  redis.call('HINCRBY', 'queue:totals', 'sum:' .. producer, number)
  redis.call('XADD', 'queue:events', 'MAXLEN', '~', 1000, '*', 'completed', job)
end
redis.call('DEL', KEYS[1])`
	active := fmt.Sprint("queue:active:", c.id)
	c.do("BLMOVE", "queue:waiting", active, "RIGHT", "LEFT", 1)
	c.do("EVAL", complete, 1, active)
}

// drain works until the queue and the worker's own list are empty.
func (c *soakClient) drain() {
	c.work()
	for c.queuedJobs() > 0 {
		c.work()
	}
}

// checkJobs checks that each of a producer's jobs has been completed once.
func (c *soakClient) checkJobs() {
	for total, want := range map[string]int{"count:": c.step, "sum:": c.step * (c.step + 1) / 2} {
		if got := c.do("HGET", "queue:totals", fmt.Sprint(total, c.id)); string(got.Text) != strconv.Itoa(want) {
			c.fatalf("the completed jobs have the %s %s, want %d", total, got.Format(), want)
		}
	}
}

const (
	cacheInterval  = 100 * time.Millisecond
	cacheBatchSize = 25
	cacheMaxTTL    = 30 * time.Second
	// cacheTolerance is the time around an expiry in which a read may either hit or miss.
	cacheTolerance = time.Second
)

// A cacheBatch is the set of values that a client has cached in one step.
type cacheBatch struct {
	step    int
	expires time.Time
}

// cacheEntry returns entry i of a batch. Most values have a few hundred bytes, and one has up to about 16 KiB.
func (c *soakClient) cacheEntry(b cacheBatch, i int) (key, value string) {
	key = fmt.Sprint(c.name("cache:", b.step), ":", i)
	repetitions := 1 + (b.step+i)%20
	if i == 0 {
		repetitions *= 40
	}
	return key, strings.Repeat(fmt.Sprintf("%20s", key), repetitions)
}

// useCache writes a new batch and reads an earlier one. Many batches are not read after they have expired, so the nodes
// must delete them by themselves.
func (c *soakClient) useCache() {
	b := cacheBatch{c.step, time.Now().Add(cacheMaxTTL - time.Duration(c.rand.Int64N(int64(cacheMaxTTL/2))))}
	var sets [][]any
	for i := range cacheBatchSize {
		key, value := c.cacheEntry(b, i)
		sets = append(sets, []any{"SET", key, value, "PXAT", b.expires.UnixMilli()})
	}
	c.pipeline(sets...)
	c.cached = append(c.cached[max(0, len(c.cached)-int(cacheMaxTTL/cacheInterval)):], b)
	c.readCache(c.cached[c.rand.IntN(len(c.cached))])
}

func (c *soakClient) readCache(b cacheBatch) {
	var gets [][]any
	for i := range cacheBatchSize {
		key, _ := c.cacheEntry(b, i)
		gets = append(gets, []any{"GET", key})
	}
	mustMiss := time.Since(b.expires) > cacheTolerance
	replies := c.pipeline(gets...)
	mustHit := time.Until(b.expires) > cacheTolerance
	for i, got := range replies {
		key, value := c.cacheEntry(b, i)
		switch {
		case got.Nil && mustHit, !got.Nil && (mustMiss || string(got.Text) != value):
			c.fatalf("%s, which expires at %s, is %s", key, b.expires.Format(time.StampMilli), got.Format())
		case mustHit:
			c.hits.Add(1)
		case mustMiss:
			c.expired.Add(1)
		}
	}
}

const (
	soakIndex = "FT.CREATE documents PREFIX 1 doc: SCHEMA author TAG label TAG number NUMERIC SORTABLE body TEXT " +
		"embedding VECTOR HNSW 6 TYPE FLOAT32 DIM 8 DISTANCE_METRIC L2"
	documentsPerAuthor = 1000
)

// writeAndSearch replaces the client's oldest document with a new one.
func (c *soakClient) writeAndSearch() {
	const replace = `redis.call('DEL', ARGV[2]) redis.call('HSET', unpack(ARGV, 3))`
	c.once(replace, c.name("doc:", c.step-documentsPerAuthor), c.name("doc:", c.step),
		"author", c.id, "label", c.name("label", c.step), "number", c.step,
		"body", "every document has common words and "+c.name("word", c.step), "embedding", c.randomVector())
	c.search()
}

// search runs queries whose results follow from the number of documents that the client has written.
func (c *soakClient) search() {
	expect := func(total int, first string, query ...any) {
		got := c.do(append(append([]any{"FT.SEARCH", "documents"}, query...), "NOCONTENT", "DIALECT", 2)...)
		if string(got.Elems[0].Text) != strconv.Itoa(total) || !strings.HasPrefix(string(got.Elems[1].Text), first) {
			c.fatalf("%q returned %s, want %d documents, beginning with %s", query, got.Format(), total, first)
		}
	}
	stored, newest := min(c.step, documentsPerAuthor), c.name("doc:", c.step)
	expect(stored, newest, fmt.Sprintf("@author:{%d} common", c.id), "SORTBY", "number", "DESC")
	expect(1, newest, c.name("word", c.step)+"|"+c.name("word", c.step-documentsPerAuthor))
	expect(1, "doc:", "*=>[KNN 1 @embedding $v]", "PARAMS", 2, "v", c.randomVector())
}

func (c *soakClient) randomVector() string {
	var vector []byte
	for range 8 {
		vector = binary.LittleEndian.AppendUint32(vector, math.Float32bits(c.rand.Float32()))
	}
	return string(vector)
}

// abandonedRequests leave state on a connection, or on the nodes that have its keys. The character # stands for a new
// name.
var abandonedRequests = []string{
	"SUBSCRIBE #\r\n",
	"SSUBSCRIBE #\r\n",
	"PSUBSCRIBE #*\r\n",
	"WATCH # #b\r\nMULTI\r\nSET # v\r\n",
	"BLPOP # 0\r\n",
	"BLPOP # #b #c 0\r\n",
	"XREAD BLOCK 0 STREAMS # $\r\n",
	"CLIENT TRACKING ON\r\nSET # v PX 1000\r\nGET #\r\n",
	"CLIENT TRACKING ON BCAST PREFIX #\r\n",
	"EVAL \"return '#'\" 0\r\n",
	"FT.AGGREGATE documents common LIMIT 0 100 WITHCURSOR COUNT 1 MAXIDLE 1000\r\n",
	"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$100000\r\n#",
}

// abandonConnection opens a connection, sends one of abandonedRequests, and closes it without reading the replies.
func (c *soakClient) abandonConnection() {
	defer c.disconnect()
	name := c.name("abandoned:", c.step)
	if got := c.do("HELLO", 3, "SETNAME", name); got.Kind != client.Map {
		c.fatalf("HELLO returned %s", got.Format())
	}
	request := strings.ReplaceAll(abandonedRequests[c.rand.IntN(len(abandonedRequests))], "#", name)
	_ = c.conn.SendRaw([]byte(request)) // The node may just have been killed.
	// A blocked command changes its state after 100 ms, so the connections end on both sides of that.
	time.Sleep(time.Duration(c.rand.Int64N(int64(200 * time.Millisecond))))
}
