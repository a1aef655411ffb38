package server_test

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// evalOn runs a script that is admitted even if an earlier one has briefly filled a node.
func evalOn(c *servertest.Client, key, script string) string {
	c.SendArgs("EVAL", "#!lua flags=allow-oom\n"+script, "1", key)
	return c.Read()
}

// A limit that Redis does not have never splits a call, even if a script tries to catch the error.
func TestLimitsUndoTheWholeCall(t *testing.T) {
	const memory = string(reply.ErrCallMemory)
	nodes, _ := startStaticCluster(t, 2, 4, false)
	key, remote := keyOfShard(0, 4), keyOfShard(1, 4)
	clients := []*servertest.Client{servertest.Dial(t, nodes[0]), servertest.Dial(t, nodes[1])}
	for _, c := range clients {
		c.Expect("CONFIG SET maxmemory 4mb", "+OK")
	}
	clients[0].Expect("SET "+key+" 100", "+OK")
	for _, k := range []string{key, remote} {
		c := clients[0]
		c.Expect("MULTI", "+OK")
		c.Expect("DECR "+key, "+QUEUED")
		c.Expect("SETBIT "+k+"k 800000000 1", "+QUEUED")
		c.Expect("EXEC", "-"+memory)
		c.Expect("GET "+key, `"100"`)
	}
	for body, want := range map[string]string{
		"for i = 1, 2000 do call('SET', k, s) end":                          memory,
		"for i = 1, 2000 do call('SET', k .. i, s) end":                     memory,
		"for i = 1, 2000 do call('SET', k, s) call('DEL', k) end":           memory,
		"for i = 1, 2000 do call('SETRANGE', k, 0, s) end":                  memory,
		"call('RPUSH', k, s) for i = 1, 2000 do call('LSET', k, 0, s) end":  memory,
		"call('SET', k, s) for i = 1, 2000 do call('COPY', k, k .. i) end":  memory,
		"for i = 1, 2000 do call('FT.SUGADD', k, i, 1, 'PAYLOAD', s) end":   memory,
		"call('SETRANGE', k, 1e8, 'x')":                                     memory,
		"pcall(string.rep, s, 280)":                                         "a script may use 64 MiB",
		"call('SADD', k, 1) call('SSCAN', k, 0, 'MATCH', '*?' .. s .. '?')": "pattern is too complex",

		"call('CF.RESERVE', k, 1e9)":                                 memory,
		"call('BF.RESERVE', k, 1e-300, 1e9)":                         "the filter would exceed",
		"call('CMS.INITBYDIM', k, 1e9, 1)":                           "Insufficient memory",
		"call('TOPK.RESERVE', k, 131073)":                            "k must be at most",
		"call('VADD', k, 'REDUCE', 5e3, 'FP32', s:sub(1, 2e4), 'a')": "REDUCE exceeds",

		"call('VADD', k, 'FP32', 'aaaa', 1) call('VSIM', k, 'ELE', 1, 'FILTER', s, 'FILTER', s)":      "too complex",
		"call('CF.RESERVE', k, 1e5, 'EXPANSION', 32768) call('CF.INSERT', k, 'ITEMS', 1, 1, 1, 1, 1)": memory,
	} {
		for i, k := range []string{key, remote} {
			script := "local call, k, s = redis.pcall, '" + k + "k', ('a'):rep(1e6) call('DECR', KEYS[1]) " + body
			if got := evalOn(clients[i], key, script); !strings.Contains(got, want) {
				t.Errorf("%s on %s: got %.200s, want %s", body, k, got, want)
			}
			clients[i].Expect("GET "+key, `"100"`)
			clients[i].Expect("DBSIZE", ":1")
		}
	}
	clients[0].Expect("MGET"+strings.Repeat(" k", 200_000), "-"+memory)
	clients[0].Expect("MSET"+strings.Repeat(" k "+strings.Repeat("v", 1e6), 30), "-"+memory)
	// The refused calls have returned their memory.
	if got := evalOn(clients[0], key, "for i = 1, 40 do redis.call('SET', 'k', ('a'):rep(1e6)) end"); got != "nil" {
		t.Errorf("a call within the budget: got %s", got)
	}
}

func TestFullNodeDeletesInOneCall(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	for i := range 20 {
		c.Expect(fmt.Sprintf("SETRANGE %d 4999999 x", i), ":5000000")
	}
	c.Expect("CONFIG SET maxmemory 4mb", "+OK")
	if got := evalOn(c, "0", "for i = 1, 2e6 do end for i = 0, 19 do redis.call('DEL', i) end"); got != "nil" {
		t.Errorf("got %s", got)
	}
	c.Expect("DBSIZE", ":0")
}

// startFullCluster returns a client of each of two nodes, which are full once the script has stored its data.
func startFullCluster(t *testing.T, script string) (clients []*servertest.Client) {
	nodes, _ := startStaticCluster(t, 2, 4, false)
	for _, node := range nodes {
		clients = append(clients, servertest.Dial(t, node))
	}
	if got := evalOn(clients[0], "{a}", "local call, s = redis.call, ('a'):rep(1e6) "+script); got != "nil" {
		t.Fatal(got)
	}
	configureAll(t, nodes, "maxmemory", "1mb")
	t.Cleanup(func() {
		for _, node := range nodes {
			eventually(t, "the calls to return their memory", func() bool {
				return node.Coordinator.Shards.Memory.HasRoomForCall(engine.CallAllowance(0))
			})
		}
	})
	return clients
}

func TestWorkingMemoryIsLimited(t *testing.T) {
	slowtest.BeforeMerge(t)
	clients := startFullCluster(t, `
		for i = 1, 80 do call('SADD', '{a}set' .. i % 2, i .. s) end
		for i = 1, 10 do call('SADD', '{a}small', i .. s) end
		call('JSON.SET', '{a}json', '$', '[[' .. ('1,'):rep(1e5) .. '1]]')`)
	for _, c := range clients {
		for _, line := range []string{
			"SORT_RO {a}set0 ALPHA LIMIT 0 1", "SUNION {a}set0 {a}small", "SUNION {a}set0 {a}set1",
			"SINTERCARD 2 {a}set0 {a}set1", "SDIFF {a}set0 {a}small", "ZUNION 1 {a}set0",
			"ZINTERCARD 2 {a}set0 {a}set1", "JSON.TYPE {a}json $[0,0,0,0,0,0,0,0][*]",
		} {
			c.SendArgs(strings.Fields(line)...)
			if got := c.Read(); got != "-"+string(reply.ErrCallMemory) {
				t.Errorf("%s: got %.100s", line, got)
			}
		}
		// Each command returns its memory before the next one begins.
		const script = `for i = 1, 6 do
			redis.call('SORT_RO', '{a}small', 'ALPHA', 'LIMIT', 0, 0) redis.call('JSON.TYPE', '{a}json', '$[0][*]')
		end`
		if got := evalOn(c, "{a}", script); got != "nil" {
			t.Errorf("commands within the budget: got %.100s", got)
		}
	}
}

func TestKindsOfMemoryShareOneAllowance(t *testing.T) {
	slowtest.Skip(t)
	const (
		begin   = "local s, t = ('a'):rep(1e6), {} "
		values  = "local v = ('a'):rep(5e7) "
		writes  = "for i = 1, 40 do redis.call('SET', KEYS[1], s) end "
		replies = "for i = 1, 30 do t[i] = s end return t"
	)
	c, key := startFullCluster(t, "")[0], keyOfShard(0, 4)
	for script, want := range map[string]reply.Error{
		values: "", writes: "", replies: "",
		values + writes: reply.ErrCallMemory, writes + values: reply.ErrCallMemory,
		values + replies: reply.ErrTooLarge, writes + replies: reply.ErrTooLarge,
	} {
		got := evalOn(c, key, begin+script)
		if failed := got[0] == '-'; failed != (want != "") || failed && got[1:] != string(want) {
			t.Errorf("%s: got %.100s, want the error %q", script, got, want)
		}
	}
}

func TestGlobPredicatesAreLimited(t *testing.T) {
	c := startFullCluster(t, "call('ARSET', '{a}', 0, s:rep(20))")[0]
	c.Expect("ARGREP {a} - +"+strings.Repeat(" GLOB *b*", 250),
		"-ERR too many GLOB predicates for this much data"+reply.Undone)
}

// A reply for which a node has no room is refused, even if it is a single value or the data that a write would remove.
func TestFullNodeRefusesHugeReplies(t *testing.T) {
	slowtest.BeforeMerge(t)
	clients := startFullCluster(t, `
		call('SETRANGE', '{a}string', 4e7, 'x') call('XGROUP', 'CREATE', '{a}stream', 'g', 0, 'MKSTREAM')
		for i = 1, 4 do
			local v = i .. s:rep(10)
			call('RPUSH', '{a}list', v) call('SADD', '{a}set', v) call('ZADD', '{a}zset', i, v)
			call('HSET', '{a}hash', i, v) call('XADD', '{a}stream', i, 'f', v)
			call('XCLAIM', '{a}stream', 'g', 'c', 0, i, 'FORCE', 'JUSTID')
		end`)
	for _, c := range clients {
		for _, line := range []string{
			"GET {a}string", "MGET {a}string b c", "GETDEL {a}string", "GETEX {a}string PXAT 1",
			"LPOP {a}list 4", "LMPOP 1 {a}list LEFT COUNT 4", "SPOP {a}set 4", "ZPOPMAX {a}zset 4",
			"HGETDEL {a}hash FIELDS 4 1 2 3 4", "XCLAIM {a}stream g d 0 1 2 3 4",
		} {
			c.SendArgs(strings.Fields(line)...)
			if got := c.Read(); !strings.HasSuffix(got, reply.Undone) {
				t.Errorf("%s: got %.100s", line, got)
			}
		}
		c.Expect("DBSIZE", ":6")
	}
	c := clients[0]
	c.SendArgs("EXISTS", strings.Repeat("k", engine.MinMessageBytes))
	if got := c.Read(); got != "-"+string(reply.ErrCallMemory) {
		t.Errorf("a huge request: got %.100s", got)
	}
	expectLongReply(t, c, 1e7, "LPOP", "{a}list", "1")
	c.SendArgs("XAUTOCLAIM", "{a}stream", "g", "d", "0", "0")
	if n := len(c.Read()); n < 1e7 || n > engine.MinMessageBytes {
		t.Errorf("XAUTOCLAIM returned %d bytes, want only the entries for which there is room", n)
	}
	for _, c := range clients {
		c.Expect("CONFIG SET proto-max-reply-len 50mb", "+OK")
	}
	expectLongReply(t, c, 4e7, "GETDEL", "{a}string")
}

func expectLongReply(t *testing.T, c *servertest.Client, minBytes int, args ...string) {
	t.Helper()
	c.SendArgs(args...)
	if got := c.Read(); len(got) < minBytes {
		t.Errorf("%.40s: got %.100s", args, got)
	}
}

// The node that coordinates a call limits the replies of all participants together, however much room those have.
func TestCoordinatorLimitsRepliesOfAllNodes(t *testing.T) {
	slowtest.BeforeMerge(t)
	nodes, _ := startStaticCluster(t, 3, 4, false)
	c, a, b := servertest.Dial(t, nodes[0]), " "+keyOfShard(1, 4), " "+keyOfShard(2, 4)
	c.Expect("SET"+a+" "+strings.Repeat("a", 1e6), "+OK")
	c.Expect("SET"+b+" "+strings.Repeat("b", 1e6), "+OK")
	configureAll(t, nodes[:1], "maxmemory", "1mb")
	c.Expect("MGET"+strings.Repeat(a+b, 20), "-"+string(reply.ErrTooLarge))
	c.Expect("MGET"+strings.Repeat(a, 60)+b, "-"+string(reply.ErrTooLarge)) // This response is not even received.
	c.Expect("SETRANGE"+a+"s 60000000 x", ":60000001")
	c.Expect("GET"+a+"s",
		"-UNKNOWN The command was executed, but this node has no memory for its reply (proto-max-reply-len)")
	expectLongReply(t, c, 3e7, strings.Fields("MGET"+strings.Repeat(a+b, 15))...)
}

// A buffer that every shard or replica kept after its last command would multiply one request by the number of shards.
func TestShardsDoNotKeepLargeArguments(t *testing.T) {
	slowtest.Skip(t)
	const shards, size = 12, 2 << 20
	_, clients := startCluster(t, 2)
	c, long := clients[0], strings.Repeat("x", size)
	liveBytes := func() int {
		var memory runtime.MemStats
		bulk.Trim()
		runtime.GC()
		runtime.ReadMemStats(&memory)
		return int(memory.HeapAlloc)
	}
	before := liveBytes()
	for i := range shards {
		k := keyOfShard(i, shards)
		for _, args := range [][]any{
			{"MSET", k + long, 1, "a", 1, "b", 1}, {"DEL", k + long}, {"HSET", k + long, long, 1, "a", 1},
			{"HDEL", k + long, long}, {"DEL", k + long},
		} {
			if err := c.Do(t.Context(), args...).Err(); err != nil {
				t.Fatal(err)
			}
		}
	}
	eventually(t, "the shards to free the arguments", func() bool { return liveBytes()-before < shards*size*3/4 })
}
