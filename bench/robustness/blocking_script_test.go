package robustness

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// TestBlockingMatchesRedis runs random command scripts, one step at a time, on Troupe and on redis-server. After each
// step, the same clients must be blocked on both servers, and the unblocked clients must have received the same
// replies.
func TestBlockingMatchesRedis(t *testing.T) {
	slowtest.Nightly(t)
	first := testSeed(t)
	redisAddr := target.StartRedis8(t).Addr
	addr := startNode(t).Addr
	served := 0
	for i := range uint64(*scripts) {
		served += compareBlockingScript(t, redisAddr, addr, first+i)
		if t.Failed() {
			return
		}
	}
	if served < *scripts {
		t.Errorf("only %d blocked clients were served in %d scripts", served, *scripts)
	}
}

const blockingClients = 6

// scriptServer holds the connections through which a test script runs on one server.
type scriptServer struct {
	addr    string
	control *client.Conn
	monitor *client.Conn // inspects the other connections, even while control is in MULTI
	clients [blockingClients]*client.Conn
	ids     [blockingClients]string
}

func newScriptServer(t *testing.T, addr string) *scriptServer {
	t.Helper()
	s := &scriptServer{addr: addr, control: dial(t, addr), monitor: dial(t, addr)}
	do(t, s.control, "FLUSHALL")
	for i := range s.clients {
		s.connect(t, i)
	}
	return s
}

func (s *scriptServer) connect(t *testing.T, i int) {
	t.Helper()
	s.clients[i] = dial(t, s.addr)
	do(t, s.clients[i], "CLIENT", "SETNAME", fmt.Sprintf("c%d", i))
	s.ids[i] = strings.TrimPrefix(do(t, s.clients[i], "CLIENT", "ID"), ":")
}

func (s *scriptServer) close() {
	_ = s.control.Close()
	_ = s.monitor.Close()
	for _, c := range s.clients {
		_ = c.Close()
	}
}

var blockedLine = regexp.MustCompile(`name=c(\d) .* flags=[a-zA-Z]*b[a-zA-Z]* `)

// blocked returns the clients that the server lists as blocked.
func (s *scriptServer) blocked(t *testing.T) map[int]bool {
	t.Helper()
	set := map[int]bool{}
	for _, m := range blockedLine.FindAllStringSubmatch(s.clientList(t), -1) {
		set[int(m[1][0]-'0')] = true
	}
	return set
}

// A step is one action in a script: a command on the control connection, a client command that may block, or a client
// disconnect.
type step struct {
	client      int // -1 for the control connection
	disconnects bool
	command     []string
}

func (s step) String() string {
	if s.disconnects {
		return fmt.Sprintf("%d disconnects", s.client)
	}
	return fmt.Sprintf("%d: %s", s.client, strings.Join(s.command, " "))
}

// compareBlockingScript runs one script on both servers and returns the number of clients served.
func compareBlockingScript(t *testing.T, redisAddr, addr string, seed uint64) (served int) {
	t.Helper()
	const steps = 50
	r := rand.New(rand.NewPCG(seed, 1))
	keys := spreadKeys("b", 5, 16)
	want, got := newScriptServer(t, redisAddr), newScriptServer(t, addr)
	defer want.close()
	defer got.close()
	waiting := map[int]bool{}
	var log []string
	fail := func(format string, args ...any) {
		t.Errorf("-seed %d -scripts 1:\n%s\n%s", seed, strings.Join(log, "\n"), fmt.Sprintf(format, args...))
	}
	// Compare the servers after every command, even within a sequence. A client blocked in BLMOVE is served after the
	// push has returned, so the next command must wait for that, or the two servers could order them differently.
	runOnBoth := func(s step) bool {
		log = append(log, s.String())
		if a, b := want.runStep(t, s), got.runStep(t, s); a != b {
			fail("redis replied %s, troupe replied %s", a, b)
			return false
		}
		if s.client >= 0 && !s.disconnects {
			waiting[s.client] = true
		}
		wantBlocked := want.blocked(t)
		for end := time.Now().Add(waitTimeout); !maps.Equal(wantBlocked, got.blocked(t)); {
			if time.Now().After(end) {
				fail("blocked clients are %v on redis and %v on troupe", wantBlocked, got.blocked(t))
				return false
			}
		}
		for _, c := range slices.Sorted(maps.Keys(waiting)) {
			if wantBlocked[c] || s.disconnects && c == s.client {
				continue
			}
			a, b := receive(t, want.clients[c]), receive(t, got.clients[c])
			if log = append(log, fmt.Sprintf("   client %d receives %s", c, a)); a != b {
				fail("troupe replied %s", b)
				return false
			}
			served++
		}
		waiting = wantBlocked
		return true
	}
	for range steps {
		for _, s := range blockingSteps(r, keys, waiting) {
			if !runOnBoth(s) {
				return served
			}
		}
	}
	return served
}

// runStep runs one step. For a command on the control connection, it returns the reply.
func (s *scriptServer) runStep(t *testing.T, st step) string {
	t.Helper()
	if st.disconnects {
		_ = s.clients[st.client].Close()
		s.awaitDisconnect(t, st.client)
		s.connect(t, st.client)
		return ""
	}
	if st.client >= 0 {
		send(t, s.clients[st.client], st.command...)
		s.awaitCommand(t, st.client, strings.ToLower(st.command[0]))
		return ""
	}
	args := slices.Clone(st.command)
	if args[0] == "CLIENT" {
		args[2] = s.ids[args[2][0]-'0']
	}
	return do(t, s.control, args...)
}

func (s *scriptServer) clientList(t *testing.T) string {
	t.Helper()
	v, err := s.monitor.Do(waitTimeout, "CLIENT", "LIST")
	if err != nil {
		t.Fatal(err)
	}
	return string(v.Text)
}

func (s *scriptServer) awaitDisconnect(t *testing.T, i int) {
	t.Helper()
	eventually(t, "the server to notice the disconnect", func() bool {
		return !strings.Contains(s.clientList(t), fmt.Sprintf("name=c%d ", i))
	})
}

func (s *scriptServer) awaitCommand(t *testing.T, i int, name string) {
	t.Helper()
	line := regexp.MustCompile(fmt.Sprintf(`name=c%d .* cmd=%s `, i, name))
	eventually(t, "the server to read the command", func() bool { return line.MatchString(s.clientList(t)) })
}

// blockingCommands may block, and controlCommands are sequences sent on the control connection. A, B and C stand for
// any of four keys, and D for a fifth key on which no client blocks.
//
// No step makes two keys ready at once if a client waits on both keys, or moves elements from one to the other. In
// those cases redis-server serves one key completely before the next, whereas Troupe may serve keys on different shards
// in either order.
var (
	blockingCommands = []string{
		"BLPOP A 0", "BLPOP A B 0", "BLPOP A B C 0", "BRPOP A B 0", "BLMOVE A D LEFT RIGHT 0",
		"BLMOVE A D RIGHT LEFT 0",
		"BRPOPLPUSH A D 0", "BZPOPMIN A B 0", "BZPOPMAX A 0", "BLPOP A A 0",
	}
	controlCommands = []string{
		"LPUSH A 1", "RPUSH A 1 2 3", "RPUSH A 1 2", "ZADD A 1 x", "ZADD A 1 x 2 y", "SET A string", "DEL A B C",
		"MULTI;RPUSH A 1 2;LPUSH A 3;EXEC", "MULTI;RPUSH A 1;DEL A;EXEC", "MULTI;RPUSH A 1;DEL A;ZADD A 1 x;EXEC",
		"MULTI;LPUSH A 1;LPUSH A 2;EXEC", "MULTI;BLPOP A B 0;EXEC", "LPUSHX A 7", "RPUSH D 8", "LPOP D",
		"LRANGE D 0 -1", "LLEN A", "LRANGE A 0 -1", "ZRANGE A 0 -1",
		"DEL A;RPUSH A 5;RENAME A B", "DEL A;RPUSH A 5 6;COPY A B REPLACE", "DEL A;RPUSH A 4 5;LMOVE A B LEFT LEFT",
		"EVAL return{redis.call('RPUSH',KEYS[1],1,2),redis.call('LPUSH',KEYS[1],3)} 1 A",
		"EVAL return{redis.call('RPUSH',ARGV[1],1),redis.call('GET',ARGV[1]..'none')} 0 A",
		"EVAL return{redis.call('RPUSH',KEYS[1],1),redis.call('LPOP',KEYS[1])} 1 A",
		"CLIENT UNBLOCK client", "CLIENT UNBLOCK client ERROR", "TYPE A", "FLUSHALL", "SINTERSTORE A B C",
	}
)

func blockingSteps(r *rand.Rand, keys []string, waiting map[int]bool) []step {
	last := len(keys) - 1
	chosen := map[string]string{"D": keys[last]}
	for _, name := range []string{"A", "B", "C"} {
		chosen[name] = keys[r.IntN(last)]
	}
	expand := func(template string) []string {
		args := strings.Split(template, " ")
		for i, w := range args {
			switch w {
			case "A", "B", "C", "D":
				args[i] = chosen[w]
			case "client":
				args[i] = fmt.Sprint(r.IntN(blockingClients))
			}
		}
		return args
	}
	client := r.IntN(blockingClients)
	switch n := r.IntN(20); {
	case n < 9 && !waiting[client]:
		return []step{{client: client, command: expand(blockingCommands[r.IntN(len(blockingCommands))])}}
	case n < 10 && waiting[client]:
		return []step{{client: client, disconnects: true}}
	}
	var sequence []step
	for _, template := range strings.Split(controlCommands[r.IntN(len(controlCommands))], ";") {
		sequence = append(sequence, step{client: -1, command: expand(template)})
	}
	return sequence
}
