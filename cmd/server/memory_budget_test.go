package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/cmd/server/servertest"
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
		"call('SETRANGE', k, 1e8, 'x')":                                     memory,
		"pcall(string.rep, s, 280)":                                         "a script may use 64 MiB",
		"call('SADD', k, 1) call('SSCAN', k, 0, 'MATCH', '*?' .. s .. '?')": "pattern is too complex",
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
