package programs

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/dispatch/dispatcher"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/txn"
)

// loopback delivers a coordinator's requests to the dispatcher of the same node and queues the responses.
type loopback struct {
	n          *localNode
	c          *saga.Coordinator
	dispatcher *dispatcher.Dispatcher
	responses  []*engine.SagaResponse
	kinds      []string // one entry per request, with its step count, such as "run 2"
	reply      string
}

func (lb *loopback) SendRequest(
	to topology.MemberNumber, _ topology.IncarnationID, req *engine.SagaRequest,
) *engine.SagaResponse {
	if lb.n.env.Topology.Load().Member(to).State == topology.Down {
		return &engine.SagaResponse{Kind: engine.ResponseDown, Round: req.Round}
	}
	kind, steps := map[engine.RequestKind]string{engine.RequestRun: "run", engine.RequestCommit: "commit",
		engine.RequestAbort: "abort"}[req.Kind], 0
	if req.Kind == engine.RequestRun && !req.Txn.IsZero() {
		kind = "prepare"
	}
	for _, w := range req.Work {
		steps += len(w.Steps)
	}
	if req.Kind < engine.RequestBegin { // The home is normally on the coordinator's node, and costs no round trip.
		lb.kinds = append(lb.kinds, fmt.Sprint(kind, " ", steps))
	}
	if lb.n.onRequest != nil {
		lb.n.onRequest()
	}
	if req.Kind == engine.RequestRun && lb.n.failRound != nil && lb.n.failRound(req) {
		return &engine.SagaResponse{Kind: engine.ResponseFailed, Round: req.Round}
	}
	return lb.dispatcher.Handle(req)
}

// SendMessage implements saga.Port and engine.Coordinators. The shards never tick, so the only message is the
// coordinator's Commit.
func (lb *loopback) SendMessage(m *txn.Message) {
	lb.kinds = append(lb.kinds, "commit 0")
	lb.dispatcher.Deliver(m, lb.n.now, nil)
}

// ShardCount implements txn.Catalog.
func (lb *loopback) ShardCount() int { return len(lb.n.engines) }

// LostBefore implements txn.Catalog.
func (lb *loopback) LostBefore(int) uint64 { return 0 }

// CoordinatorFailed implements txn.Catalog.
func (lb *loopback) CoordinatorFailed(uint64) bool { return false }

// CanFailOver implements txn.Catalog.
func (lb *loopback) CanFailOver(int) bool { return false }

// Do implements dispatcher.Host.
func (lb *loopback) Do(t *engine.Task) { lb.n.engines[t.Shard].HandleTask(t) }

// Prefetch implements dispatcher.Host.
func (lb *loopback) Prefetch(_ engine.SagaID, work []engine.Work) int { return len(work) }

// Log implements dispatcher.Host.
func (lb *loopback) Log() *changelog.Log { return nil }

func (lb *loopback) Respond(resp *engine.SagaResponse) {
	lb.responses = append(lb.responses, resp.Clone())
}
func (lb *loopback) Post(func())           { panic("unexpected call to Post") }
func (lb *loopback) Blocked(*saga.Blocked) { panic("unexpected blocked command") }

func (lb *loopback) Background(func()) { panic("unexpected background work") }
func (lb *loopback) Reply(out *reply.Writer, _ []func()) {
	lb.kinds = append(lb.kinds, "reply")
	lb.reply = flattenReply(out)
}

// runCoordinated runs a command as a coordinated saga, with workspaces enabled for scripts. The returned loopback holds
// the reply and the sequence of requests.
func (n *localNode) runCoordinated(id engine.SagaID, args [][]byte) *loopback {
	n.t.Helper()
	lb := &loopback{n: n}
	lb.dispatcher = dispatcher.New(lb)
	for i, e := range n.engines {
		e.SetCoordinators(i, lb)
	}
	if n.env.NewWorkspace == nil {
		n.env.NewWorkspace = func() *engine.Engine {
			return engine.New(engine.Options{
				Slots: slot.Count, Seed: 99, Handlers: engine.Handlers(n.env.Table, shard.Commands()),
				Effects: &localEffects{},
			})
		}
	}
	info, errReply := n.env.Table.Resolve(args)
	if errReply != "" {
		n.t.Fatal(errReply)
	}
	lb.c = n.env.NewCoordinator(id,
		&saga.Call{Cmd: info, Args: args, DB: n.db, Now: n.now, Out: &reply.Writer{Proto: n.proto}}, lb, nil)
	lb.c.Start()
	for len(lb.responses) > 0 {
		resp := lb.responses[0]
		lb.responses = lb.responses[1:]
		resp.From = 1 // All shards belong to this incarnation.
		lb.c.HandleResponse(resp)
	}
	if !lb.c.Ended() {
		n.t.Fatalf("%s did not finish", args)
	}
	for i, e := range n.engines {
		if e.SagaCount() != 0 || e.AnyLocked() {
			n.t.Fatalf("%s: shard %d still holds saga state or locks", args, i)
		}
	}
	return lb
}

// runRemote is like runCoordinated, but places the coordinator on another node, so that a saga that writes needs votes.
func (n *localNode) runRemote(id engine.SagaID, args [][]byte) *loopback {
	n.t.Helper()
	local := n.env.Topology
	defer func() { n.env.Topology = local }()
	topo := *local.Load()
	topo.Self, topo.Members = 2, append(slices.Clip(topo.Members), topology.Member{Number: 2, IncarnationID: 2})
	n.env.Topology = topology.NewStore(&topo)
	return n.runCoordinated(id, args)
}

// carriesWrites reports whether a recorded request is a final round that carries a workspace's writes.
func carriesWrites(kind string) bool {
	return strings.HasPrefix(kind, "prepare ") && kind != "prepare 0"
}

func evalArgs(text string, fields ...string) [][]byte {
	args := [][]byte{[]byte("EVAL"), []byte(text)}
	for _, w := range fields {
		args = append(args, []byte(w))
	}
	return args
}

// TestWorkspaceRoundTrips verifies that a read-only script takes one round trip and a writing script takes two,
// regardless of how many commands they call.
func TestWorkspaceRoundTrips(t *testing.T) {
	n := newLocalNode(t, 8)
	n.do("SET from 10")
	for _, test := range []struct {
		name, text string
		kinds      []string
	}{
		{"reads", "return redis.call('GET', KEYS[1]) .. redis.call('EXISTS', KEYS[2], KEYS[3])",
			[]string{"run 3", "reply", "commit 0"}},
		{"writes", "for i = 1, 3 do redis.call('DECR', KEYS[1]) redis.call('INCR', KEYS[2]) end return " +
			"redis.call('GET', KEYS[2])", []string{
			"run 3", "prepare 6", "commit 0", "reply",
		}},
		{"undeclared key", "redis.call('DECR', KEYS[1]) redis.call('INCR', 'to') return redis.call('INCR', 'late')",
			[]string{
				"run 3", "run 1", "prepare 3", "commit 0", "reply",
			}},
		{"ignores replies", "local call = redis.call call('XADD', 's', '*', 'f', 'v') call('XADD', KEYS[3], '*', " +
			"'f', 'v') call('SET', 'x', '1')", []string{
			"run 3", "prepare 3", "commit 0", "reply",
		}},
		{"uses a later reply", "redis.call('SET', 'x', '1') redis.call('SET', 'y', '2') return redis.call('GET', 'x')",
			[]string{
				"run 3", "run 1", "prepare 2", "commit 0", "reply",
			}},
		{"deferred call fails", "redis.call('LPUSH', 'x', '1') redis.call('DECR', KEYS[1])", []string{
			"run 3", "prepare 2", "abort 0", "run 1", "reply", "commit 0",
		}},
		{"deletes a stream", "return redis.call('DEL', KEYS[3])",
			[]string{"run 3", "run 1", "prepare 0", "commit 0", "reply"}},
		{"nondeterministic command", "return redis.call('SPOP', KEYS[3])",
			[]string{"run 3", "run 1", "reply", "commit 0"}},
		{"no-op writes", "return redis.call('SET', KEYS[1], 5, 'NX') or redis.call('HDEL', KEYS[2], 'f') or 1",
			[]string{"run 3", "reply", "commit 0"}},
	} {
		if test.name == "no-op writes" {
			n.do("DEL to")
		}
		if lb := n.runRemote(7, evalArgs(test.text, "3", "from", "to", "neither")); !slices.Equal(lb.kinds,
			test.kinds) {
			t.Errorf("%s: got requests %q, reply %s", test.name, lb.kinds, lb.reply)
		}
	}
	n.expect("GET from", "$1 6")
}

// TestKeysExcludedFromWorkspace verifies that a key is not copied into a workspace if its value is too large, and
// that one which expires soon is.
func TestKeysExcludedFromWorkspace(t *testing.T) {
	n := newLocalNode(t, 8)
	n.do("SET large " + strings.Repeat("x", saga.MaxWorkspaceValue+1))
	n.do("SET soon 1 PX 1")
	for i, name := range []string{"large", "soon"} {
		lb := n.runRemote(engine.SagaID(i+1), evalArgs("return redis.call('APPEND', KEYS[1], 'y')", "1", name))
		inWorkspace := slices.Contains(lb.kinds, "prepare 1")
		if want := name == "soon"; inWorkspace != want {
			t.Errorf("%s: %q", name, lb.kinds)
		}
	}
	lb := n.runRemote(4, evalArgs("for i = 1, 3 do redis.call('APPEND', KEYS[1], ARGV[1]) end", "1", "much",
		strings.Repeat("x", saga.MaxWorkspaceBytes/2)))
	if last := lb.kinds[len(lb.kinds)-3]; last != "prepare 1" {
		t.Errorf("large writes: got requests %q", lb.kinds)
	}
	n.expect("STRLEN much", fmt.Sprint(":", saga.MaxWorkspaceBytes/2*3))
	n.expect("STRLEN large", fmt.Sprint(":", saga.MaxWorkspaceValue+2))
	n.expect("GET soon", "$2 1y")
}

// templates holds command templates. A, B and C stand for declared keys, U for an undeclared key and N for a number.
//
//nolint:lll // The lines of a raw string literal cannot be wrapped.
var templates = strings.Split(strings.TrimSpace(`
SET A N|GET A|INCR A|INCRBY B N|APPEND A xN|SETRANGE A 3 y|GETRANGE A 0 2|GETDEL A|SETNX A N|STRLEN A
DEL A|DEL A B|EXISTS A B C|EXPIRE A 1000|PEXPIRE A 90000|TTL A|PERSIST A|SET A N PX 50000|SET A N KEEPTTL|TYPE A
LPUSH A N|RPUSH A N x|RPOP A|LLEN A|LRANGE A 0 -1|LSET A 0 N|LINSERT A BEFORE x y|LTRIM A 0 2|LMOVE A B LEFT RIGHT
HSET A f N|HINCRBY A f N|HGET A f|HDEL A f|HLEN A|SADD A N|SREM A N|SCARD A|SISMEMBER A N|SMOVE A B N
ZADD A N m|ZADD A N n|ZINCRBY A 1 m|ZRANGE A 0 -1|ZREM A m|ZSCORE A m|ZPOPMIN A|ZUNIONSTORE C 2 A B|SUNIONSTORE C A B
MSET A N B N|MGET A B C|MSETNX A N B N|BITOP AND C A B|SETBIT A 9 1|RENAME A B|COPY A B|SINTERCARD 2 A B|OBJECT ENCODING A
EXPIRE A 0|PEXPIRE A 5|SET A N PX 3|EXPIREAT A 1|NOSUCH A|INCR A B|SPOP A|LPUSH other N|GET other
SET A N PXAT 9999999999999|PEXPIREAT A 9999999999999|XADD A * f N|XADD A N-1 f N|XLEN A|XDEL A N-1|SET U N|INCR U|GET U|LPUSH U N|DEL U A
KEYS k*|DBSIZE|MGET A U|SUNIONSTORE U A B|XADD U * f N|SET large LARGE|APPEND large N|GETRANGE large 0 5`), "\n")

// randomScript returns a script of random commands on declared keys, undeclared keys and one large key. The script
// discards some of the replies.
func randomScript(rng *rand.Rand, keys []string) [][]byte {
	var all []string
	for _, line := range templates {
		all = append(all, strings.Split(line, "|")...)
	}
	var text strings.Builder
	for range 1 + rng.IntN(6) {
		args := strings.Fields(all[rng.IntN(len(all))])
		for i, w := range args {
			switch {
			case i > 0 && len(w) == 1 && w[0] >= 'A' && w[0] <= 'C':
				args[i] = fmt.Sprintf("KEYS[%d]", 1+rng.IntN(len(keys)))
			case w == "U":
				args[i] = fmt.Sprintf("'u%d'", rng.IntN(3))
			case w == "LARGE":
				args[i] = fmt.Sprintf("string.rep('x', %d)", saga.MaxWorkspaceValue+1)
			case i > 0 && strings.HasSuffix(w, "N") && len(w) <= 2:
				args[i] = fmt.Sprintf("'%s%d'", w[:len(w)-1], rng.IntN(5))
			default:
				args[i] = "'" + w + "'"
			}
		}
		if call := strings.Join(args, ","); rng.IntN(3) == 0 {
			fmt.Fprintf(&text, "redis.call(%s) ", call) // an error here aborts the script
		} else {
			fmt.Fprintf(&text, "r[#r+1] = redis.pcall(%s) ", call)
		}
	}
	return evalArgs("local r = {} "+text.String()+"return r", append([]string{fmt.Sprint(len(keys))}, keys...)...)
}

// TestWorkspaceMatchesInline verifies that a script produces the same replies, values, expiries and events in a
// coordinated saga with a workspace as it does inline.
func TestWorkspaceMatchesInline(t *testing.T) {
	slowtest.Skip(t)
	for _, shards := range []int{1, 4} { // some commands take a different path when all keys share a shard
		t.Run(fmt.Sprint(shards), func(t *testing.T) { compareWorkspaces(t, shards) })
	}
}

func compareWorkspaces(t *testing.T, shards int) {
	a, b := newLocalNode(t, shards), newLocalNode(t, shards)
	rng := rand.New(rand.NewPCG(1, 2))
	names := []string{"k1", "k2", "k3", "k4", "k5", "k6"}
	inWorkspace := 0
	for i := range 4000 {
		keys := make([]string, 1+rng.IntN(3))
		for j := range keys {
			keys[j] = names[rng.IntN(len(names))]
		}
		args := randomScript(rng, keys)
		if i%3 == 0 { // The script declares no key, and so has to rehearse.
			args[1], args[2] = bytes.ReplaceAll(args[1], []byte("KEYS["), []byte("ARGV[")), []byte("0")
		}
		a.events, b.events = nil, nil
		lb := a.runRemote(engine.SagaID(i+1), args)
		if want := b.run(args); lb.reply != want {
			t.Fatalf("%d: %s\n got %s\nwant %s", i, args, lb.reply, want)
		}
		if slices.ContainsFunc(lb.kinds, carriesWrites) {
			inWorkspace++
		}
		if got, want := a.writeEvents(), b.writeEvents(); !slices.Equal(got, want) {
			t.Fatalf("%d: %s\nevents %q\nwant   %q", i, args, got, want)
		}
		for _, k := range append(names, "other", "u0", "u1", "u2", "large") {
			for _, query := range []string{"~image ", "PTTL "} {
				if got, want := a.do(query+k), b.do(query+k); got != want {
					t.Fatalf("%d: %s\n%s%s\n got %q\nwant %q", i, args, query, k, got, want)
				}
			}
		}
		a.now, b.now = a.now+int64(i%7), b.now+int64(i%7)
	}
	if inWorkspace < 1000 {
		t.Errorf("only %d scripts completed in a workspace", inWorkspace)
	}
}

// writeEvents returns the last call's events, sorted. It excludes keymiss and expired, because any lookup can raise
// them and a workspace looks up every declared key.
func (n *localNode) writeEvents() []string {
	all := slices.DeleteFunc(slices.Clone(n.events), func(e string) bool {
		return strings.HasPrefix(e, "keymiss") || strings.HasPrefix(e, "expired")
	})
	slices.Sort(all)
	return all
}
