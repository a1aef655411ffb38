package programs

import (
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// localNode is a test node with several shard actors. It runs commands inline.
type localNode struct {
	t         testing.TB
	env       *saga.Env
	runner    *saga.Runner
	engines   []*engine.Engine // by shard; the test uses them directly, because the actors stay idle
	config    *engine.Config
	now       int64
	db        int
	proto     uint8
	events    []string // "event key@db"
	onRequest func()   // called before each coordinator request is delivered
	// failRound, if not nil, reports whether a coordinator's round fails instead of being delivered.
	failRound func(*engine.SagaRequest) bool
}

type localEffects localNode

func (n *localEffects) Notify(event engine.Event) {
	n.events = append(n.events, event.Name+" "+string(event.Key)+"@"+strconv.Itoa(event.DB))
}

func (n *localEffects) Wound(engine.SagaID) {}

// selectSpec stands in for the gateway's SELECT command.
var selectSpec = command.Spec{Name: "select", Group: command.GroupConnection, Arity: 2, Route: command.RouteLocal}

// localConn stands in for a gateway connection.
type localConn struct{}

func (localConn) RunLocal(_ *command.Info, args [][]byte, db *int, out *reply.Writer, _ *saga.Tx) {
	n, _ := num.ParseInt(args[1])
	*db = int(n)
	out.OK()
}

// openShards starts n shards and waits until all of them are idle. It returns their environment and their engines.
func openShards(
	t testing.TB, table *command.Table, n int, config *engine.Config, effects engine.Effects,
) (env *saga.Env, engines []*engine.Engine) {
	t.Helper()
	system := actor.NewActorSystem()
	shards := shardtable.New(shardtable.Options{
		System: system, Handlers: engine.Handlers(table, shard.Commands()), Seed: 1,
	})
	if err := shards.Open(topology.EvenSlots(n), nil, config, shardtable.Observers{Effects: effects}); err != nil {
		t.Fatal(err)
	}
	for i, h := range shards.All() {
		h.TestingCall(func(e *engine.Engine) { engines = append(engines, e) })
		t.Cleanup(engines[i].KS.Close)
		for !h.TryLock() { // The actor has to finish its message first.
			runtime.Gosched()
		}
		h.Unlock()
	}
	t.Cleanup(system.Shutdown)
	return saga.NewEnv(table, shards, Commands()), engines
}

func newLocalNode(t testing.TB, shards int) *localNode {
	t.Helper()
	n := &localNode{t: t, config: engine.DefaultConfig(), now: enginetest.StartTime, proto: reply.RESP2}
	n.config.Notify = ^engine.NotifyOptIn
	var specs []*command.Spec
	for _, c := range Commands() {
		specs = append(specs, c.Spec)
	}
	shardSpecs := enginetest.Specs(shard.Commands())
	table, err := command.NewTable(topLevelSpecs(slices.Concat(shardSpecs, specs)), []*command.Spec{&selectSpec})
	if err != nil {
		t.Fatal(err)
	}
	n.env, n.engines = openShards(t, table, shards, n.config, (*localEffects)(n))
	n.runner = n.env.NewRunner()
	return n
}

// do runs a line of space-separated arguments, in which "" denotes an empty argument. It returns the reply with line
// breaks replaced by spaces.
func (n *localNode) do(line string) string {
	n.t.Helper()
	fields := strings.Fields(line)
	args := make([][]byte, len(fields))
	for i, w := range fields {
		if w != `""` {
			args[i] = []byte(w)
		}
	}
	return n.run(args)
}

func (n *localNode) run(args [][]byte) string {
	n.t.Helper()
	out := &reply.Writer{Proto: n.proto}
	info, errReply := n.env.Table.Resolve(args)
	switch {
	case errReply != "":
		out.Error(errReply)
	case info.Route == command.RouteSingle:
		n.single(info, args, out)
	default:
		n.inline(&saga.Call{Cmd: info, Args: args, DB: n.db, Now: n.now, Out: out})
	}
	return flattenReply(out)
}

func flattenReply(out *reply.Writer) string {
	return strings.TrimSuffix(strings.ReplaceAll(string(out.Buf), "\r\n", " "), " ")
}

func (n *localNode) single(info *command.Info, args [][]byte, out *reply.Writer) {
	at := n.env.KeyAt(info, args)
	keySlot := slot.Of(args[at])
	r := engine.Request{Cmd: info, DB: n.db, Slot: keySlot, Key: at, Args: args, Out: out, Now: n.now}
	n.engines[n.env.Topology.Load().Shard(keySlot)].Handle(&r)
}

func (n *localNode) inline(call *saga.Call) {
	n.t.Helper()
	if !n.runner.Inline(call) {
		n.t.Fatalf("%s: could not run inline", call.Args)
	}
}

func (n *localNode) expect(line, want string) {
	n.t.Helper()
	if got := n.do(line); got != want {
		n.t.Errorf("%s\n got %s\nwant %s", line, got, want)
	}
}

func (n *localNode) expectEvents(want ...string) {
	n.t.Helper()
	if !slices.Equal(n.events, want) {
		n.t.Errorf("events\n got %q\nwant %q", n.events, want)
	}
	n.events = nil
}

// exec runs the command lines as one transaction.
func (n *localNode) exec(watches []saga.Watch, lines ...string) string {
	n.t.Helper()
	out := &reply.Writer{Proto: n.proto}
	call := &saga.Call{Cmd: n.env.Table.Find(saga.ExecName), Args: [][]byte{[]byte("EXEC")}, DB: n.db, Now: n.now,
		Out: out, Watches: watches, Local: localConn{}}
	for _, line := range lines {
		var args [][]byte
		for _, w := range strings.Fields(line) {
			args = append(args, []byte(w))
		}
		info, errReply := n.env.Table.Resolve(args)
		if errReply != "" {
			n.t.Fatalf("%s: %s", line, errReply)
		}
		call.Queue = append(call.Queue, saga.Queued{Cmd: info, Args: args})
	}
	n.inline(call)
	return flattenReply(out)
}

// watch starts watching a key.
func (n *localNode) watch(db int, key string) saga.Watch {
	n.t.Helper()
	out := &reply.Writer{}
	args := [][]byte{nil, []byte(key)}
	savedDB := n.db
	n.db = db
	n.single(n.env.Table.Find("~watch"), args, out)
	n.db = savedDB
	v, _ := reply.Parse(out.Buf)
	return saga.Watch{DB: db, Key: []byte(key), Version: v.Int}
}
