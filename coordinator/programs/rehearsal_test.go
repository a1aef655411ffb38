package programs

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/slot"
)

// writeOnShard is a statement that cannot run in a workspace, and that ends a script's chance to rehearse.
const writeOnShard = "local _ = redis.call('SPOP', 'none') "

func TestRehearsalRounds(t *testing.T) {
	for _, test := range []struct {
		name, text, want string
		rounds           int
	}{
		{"loop", "for i = 1, 1000 do call('SET', i, (call('GET', i) or 0) + 1) end return call('GET', 7)", "$1 1", 2},
		{"long loop", "local n = 0 for i = 1, 3000 do n = n + call('EXISTS', i) end return n", ":0", 3},
		{"pointers", "return call('GET', call('GET', call('GET', 'a')))", "$1 a", 3},
		{"after a read on a shard", "local n = call('STRLEN', 'large') for i = 1, n / 100 do " +
			"n = n + call('EXISTS', i) end return n", ":20000", 4},
		{"endless without its key", "while not call('GET', 'a') do end return 1", ":1", 1},
		{"fails without its key", "return call('GET', 'a') .. call('GET', 'b')", "$2 bc", 1},
		{"flushes without its key", "if not call('GET', 'a') then call('FLUSHDB') end return call('GET', 'b')",
			"$1 c", 2},
		{"after a write on a shard", "local n = call('APPEND', 'large', 'x') return n + call('EXISTS', n)",
			":20001", 4},
	} {
		t.Run(test.name, func(t *testing.T) {
			n := newLocalNode(t, 8)
			n.do("MSET a b b c c a large " + strings.Repeat("x", 20000))
			lb := n.runRemote(1, evalArgs("local call = redis.call "+test.text, "0"))
			rounds := len(lb.kinds) - 2 // The other entries are the commit and the reply.
			if lb.reply != test.want || rounds != test.rounds {
				t.Errorf("got %s after %d rounds, want %s after %d", lb.reply, rounds, test.want, test.rounds)
			}
		})
	}
}

func TestRehearsalHasNoEffects(t *testing.T) {
	n := newLocalNode(t, 8)
	var logged []string
	n.env.Scripts = script.New(script.Options{Log: func(_ int, text string) { logged = append(logged, text) }})
	n.env.Dial = func(string, string, time.Duration) (io.ReadWriteCloser, error) {
		t.Error("a rehearsal has connected to the target of MIGRATE")
		return nil, io.EOF
	}
	counted := 0
	n.env.OnScriptCalls = func(calls []saga.ScriptCall) { counted += len(calls) }
	n.do("SET a 1")
	n.runRemote(1, evalArgs(`local a = redis.call('GET', 'a') redis.log(redis.LOG_WARNING, tostring(a))
if not a then redis.call('SET', 'b', 1) redis.call('MIGRATE', '127.0.0.1', 1, 'b', 0, 1) end`, "0"))
	if rehearsals := n.env.Rehearsals.Load(); rehearsals != 1 || counted != 1 || !slices.Equal(logged, []string{"1"}) {
		t.Errorf("%d rehearsals have counted %d commands and logged %q", rehearsals, counted, logged)
	}
	n.expect("EXISTS b", ":0")
}

// TestLoopRestartsAtMostOnce sets expiries on 1,000 keys, all of which are written again before each round.
func TestLoopRestartsAtMostOnce(t *testing.T) {
	const loop = "for i = 1, 1000 do %s redis.call('SET', i, 1) redis.call('EXPIRE', i, 100) end return 1"
	const read = "local _ = redis.call('GET', i)"
	for _, test := range []struct {
		name, text string
		restarts   uint64
		maxRounds  int
	}{
		{"rehearsed", fmt.Sprintf(loop, read), 0, 20},
		{"only writes", fmt.Sprintf(loop, ""), 1, 20},
		{"cannot rehearse", writeOnShard + fmt.Sprintf(loop, read), 1, 1020},
	} {
		t.Run(test.name, func(t *testing.T) {
			n, rounds := newTimedNode(t), 0
			n.failRound = func(req *engine.SagaRequest) bool {
				rounds++
				n.pass(1)
				for _, e := range n.engines {
					if req.Txn.IsZero() {
						e.Open(e.Epoch()) // This stamps all keys, but would also abort a pending transaction.
					}
				}
				for _, w := range req.Work {
					if slices.ContainsFunc(w.Locks, func(l engine.Lock) bool { return l.Key.All }) {
						t.Error("the script has locked a whole shard")
					}
				}
				return false
			}
			n.expectCall(evalArgs(test.text, "0"), ":1", test.restarts)
			if rounds > test.maxRounds {
				t.Errorf("the script took %d rounds", rounds)
			}
		})
	}
}

// TestOutdatedScriptIsBounded runs a script that never ends if it sees only one key of a pair.
func TestOutdatedScriptIsBounded(t *testing.T) {
	n := newTimedNode(t)
	n.do("MSETEX 2 a 1 b 1 PX 100")
	n.before(3, func() { n.pass(100) })
	n.expectCall(evalArgs(writeOnShard+"local a, b = redis.call('PTTL', 'a'), redis.call('PTTL', 'b') "+
		"while a ~= b do end return a", "0"), ":-2", 1)
}

// The values that a script fetches are not its reply, however many of them one round has.
func TestFetchIsExemptFromReplyLimit(t *testing.T) {
	n := newLocalNode(t, 1)
	for i := range 100 {
		n.do(fmt.Sprint("SET ", i, " ", strings.Repeat("x", 1000)))
	}
	config := *engine.DefaultConfig()
	config.MaxReply = 10_000
	n.engines[0].SetConfig(&config)
	const sum = "local n = 0 for i = 0, 99 do n = n + redis.call('STRLEN', i) end return n"
	if got := n.runRemote(1, evalArgs(sum, "0")).reply; got != ":100000" {
		t.Errorf("got %s", got)
	}
}

func TestRehearsalSkipsUnavailableKeys(t *testing.T) {
	n := newLocalNode(t, 8)
	n.do("SET a 1")
	topo := *n.env.Topology.Load()
	topo.Members = append(slices.Clip(topo.Members), topology.Member{Number: 2})
	topo.Member(2).State = topology.Down
	topo.Assignments = slices.Clone(topo.Assignments)
	topo.Assignments[slot.ShardIn(topo.Slots, []byte("b"))].Primary = 2
	n.env.Topology = topology.NewStore(&topo)
	const either = "return redis.call('GET', 'a') or redis.call('GET', 'b')"
	if got := n.runCoordinated(1, evalArgs(either, "0")).reply; got != "$1 1" {
		t.Errorf("got %s", got)
	}
	n.do("DEL a")
	if got := n.runCoordinated(2, evalArgs(either, "0")).reply; !strings.HasPrefix(got, "-CLUSTERDOWN") {
		t.Errorf("got %s although the script needs the key", got)
	}

	// The names in a list are read ahead, although this script needs only the first.
	n.do("RPUSH {a}names a b " + strings.Repeat("x", 64))
	n.do("SET a 1")
	const first = "local names = redis.call('LRANGE', KEYS[1], 0, -1) " +
		"return redis.call('GET', names[1]) or redis.call('GET', names[2])"
	if got := n.runCoordinated(3, evalArgs(first, "1", "{a}names")).reply; got != "$1 1" {
		t.Errorf("with readahead: got %s", got)
	}
}
