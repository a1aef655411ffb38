package session_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
)

// sizedString returns an n-byte string whose contents depend on seed.
func sizedString(seed, n int) string {
	piece := fmt.Sprintf("%d,", seed)
	return strings.Repeat(piece, n/len(piece)+1)[:n]
}

// largeCommands returns commands that store large arguments, and their expected replies. i varies the keys and values.
func largeCommands(key func(i int) string, i int) (commands [][]string, replies []string) {
	a, b := sizedString(i, 33_000), sizedString(i+1, 300_000)
	k, l := key(2*i), key(2*i+1)
	for _, c := range [][]string{
		{"SET", k, b}, {"+OK"}, {"GETSET", k, a}, {"$" + b}, {"APPEND", k, b}, {":333000"}, {"GET", k}, {"$" + a + b},
		{"SET", k, a, "EX", "1000"}, {"+OK"}, {"SETRANGE", k, "1", b}, {":300001"}, {"GET", k}, {"$" + a[:1] + b},
		{"SET", k, a, "NX"}, {"nil"}, {"SET", k, a, "WRONG"}, {"-ERR syntax error"}, {"SETEX", k, "1000", b}, {"+OK"},
		{"MSET", k, a, l, b}, {"+OK"}, {"MGET", k, l}, {"*[$" + a + " $" + b + "]"}, {"RENAME", k, l}, {"+OK"},
		{"GET", l}, {"$" + a},
		{"HSET", k, "f", a, "g", b}, {":2"}, {"HGET", k, "g"}, {"$" + b}, {"HSET", k, "g", a}, {":0"}, {"HGET", k, "g"},
		{"$" + a},
		{"DEL", k, l}, {":2"}, {"RPUSH", k, a, b, "c"}, {":3"}, {"LRANGE", k, "0", "-1"},
		{"*[$" + a + " $" + b + " $c]"},
		{"MULTI"}, {"+OK"}, {"SET", l, b}, {"+QUEUED"}, {"APPEND", l, a}, {"+QUEUED"}, {"EXEC"}, {"*[+OK :333000]"},
		{"GET", l}, {"$" + b + a}, {"SETBIT", l, "0", "1"}, {":0"}, {"GETRANGE", l, "1", "-1"}, {"$" + (b + a)[1:]},
		{"EVAL", "return redis.call('SET', KEYS[1], ARGV[1])", "1", l, b}, {"+OK"}, {"GET", l}, {"$" + b},
		{"DEL", k, l}, {":2"},
	} {
		if len(commands) == len(replies) {
			commands = append(commands, c)
		} else {
			replies = append(replies, c[0])
		}
	}
	return commands, replies
}

// Every command that stores a large argument stores it intact, however the input is split and whichever node holds the
// key.
func TestLargeArgs(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 2, portable)
		c := tc.dial(0)
		r := rand.New(rand.NewPCG(3, 4))
		for i := range 4 {
			commands, replies := largeCommands(func(i int) string { return keyInShard(i%2, i) }, i)
			var in []byte
			for _, args := range commands {
				in = append(in, encodeCommand(args...)...)
			}
			go func() {
				for len(in) > 0 {
					n := min(len(in), 1+r.IntN(1<<r.IntN(21)))
					if _, err := c.Write(in[:n]); err != nil {
						t.Error(err)
						return
					}
					in = in[n:]
				}
			}()
			for j, want := range replies {
				if got := c.read(); got != want {
					t.Fatalf("%.40q: got %.60q (%d bytes), want %.60q (%d bytes)",
						commands[j], got, len(got), want, len(want))
				}
			}
		}
		tc.await("all large arguments to be complete", func() bool {
			return tc.nodes[0].Server.Stats.PartialArgBytes.Load() == 0
		})
	})
}

// Only the received bytes of a partial argument count toward PartialArgBytes. They are released when the client
// disconnects.
func TestPartialLargeArg(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 1, portable)
		partialBytes := &tc.nodes[0].Server.Stats.PartialArgBytes
		const announced, sent = 500_000_000, 100_000
		var clients []*rawClient
		for i := range 40 {
			c := tc.dial(0)
			c.send(fmt.Appendf(encodeCommand("PING"), "*3\r\n$3\r\nSET\r\n$3\r\nkey\r\n$%d\r\n%s",
				announced, sizedString(i, sent)))
			c.read()
			clients = append(clients, c)
		}
		tc.await("all partial arguments to arrive", func() bool {
			return partialBytes.Load() == int64(sent*len(clients))
		})
		other := tc.dial(0)
		other.expect("SET key value", "+OK", "GET key", "$value")
		for _, c := range clients {
			c.Close()
		}
		tc.await("the partial arguments to be released", func() bool { return partialBytes.Load() == 0 })
		other.expect("GET key", "$value")
	})
}
