package search

import (
	"bytes"
	"cmp"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/txn"
)

// fixture is a node with one shard, and with the indexes "hash" and "json" on the numbers n of the keys "doc:*".
type fixture struct {
	*enginetest.Harness
	t      *testing.T
	node   *Node
	memory engine.Memory
	epoch  uint64
	sagas  engine.SagaID
}

func newFixture(t *testing.T) *fixture {
	f, actors, shards := &fixture{t: t}, system.New(slog.New(slog.NewTextHandler(failOnWrite{t}, nil))), shard.NewList()
	f.node = NewNode(Options{System: actors, Shards: shards, Memory: &f.memory, Clock: clock.System()})
	f.Harness = enginetest.New(t, shard.Commands(), func(o *engine.Options) {
		o.Indexer, o.Versions, o.Makers, o.Memory = f.node, &f.node.Versions, shard.Makers(), &f.memory
	})
	f.Config.Notify, f.Config.JSONMaxPacked = 0, 64
	f.Engine.SetCoordinators(0, enginetest.Coordinators{})
	h, err := shard.Spawn(actors, 0, f.Engine)
	if err != nil {
		t.Fatal(err)
	}
	for !h.TryVisit(func() {}) { // Once the actor is idle, it leaves the engine to the test.
		runtime.Gosched()
	}
	shards.Append(h)
	t.Cleanup(f.node.Stop)
	f.open()
	f.DoArgs(f.defineCommand()...)
	return f
}

// failOnWrite fails the test if an error is logged, as it is after a panic.
type failOnWrite struct{ t *testing.T }

func (w failOnWrite) Write(line []byte) (int, error) {
	if bytes.Contains(line, []byte("level=ERROR")) {
		w.t.Errorf("%s", line)
	}
	return len(line), nil
}

// open opens the shard under its next epoch.
func (f *fixture) open() {
	f.epoch++
	topo := topology.SingleNode(topology.EvenSlots(1))
	topo.Assignments[0].Epoch = f.epoch
	f.node.SetTopology(topo)
	f.Engine.Open(f.epoch)
}

// defineCommand returns the command that replaces both indexes with new ones.
func (f *fixture) defineCommand() []string {
	current := f.Engine.KS.Definitions()
	next := current
	for _, args := range []string{
		"hash PREFIX 1 doc: SCHEMA n NUMERIC", "json ON JSON PREFIX 1 doc: SCHEMA $.n AS n NUMERIC",
	} {
		def, err := schema.Parse(bytes.Fields([]byte(args)))
		if err != nil {
			f.t.Fatal(err)
		}
		def.ID = next.Generation()
		next = next.With(keyspace.IndexDefinition, def.Name, def.Encode())
	}
	return []string{"~patchdefinitions", string(current.Diff(next))}
}

// branch is the first attempt of a saga.
type branch struct {
	f       *fixture
	saga    engine.SagaID
	version txn.Version
}

func (f *fixture) newBranch() *branch {
	f.sagas++
	return &branch{f: f, saga: 100 + f.sagas}
}

func (b *branch) run(args ...string) { b.runInTxn(txn.ID{}, args...) }

// runInTxn runs a command, and then prepares unless id is zero.
func (b *branch) runInTxn(id txn.ID, args ...string) {
	step := engine.SagaStep{Cmd: b.f.Table.Find(args[0])}
	step.Key = step.Cmd.KeyPos
	for _, arg := range args {
		step.Args = append(step.Args, []byte(arg))
	}
	task := engine.Task{
		Saga: b.saga, Attempt: 1, First: true, Now: b.f.Now, Proto: reply.RESP2, Txn: id,
		Voters: txn.AppendShardSet(nil, []txn.ShardEpoch{{Epoch: b.f.epoch}}),
		Work:   engine.Work{Steps: []engine.SagaStep{step}},
	}
	b.f.Engine.HandleTask(&task)
	if task.Result != engine.Ran {
		b.f.t.Fatalf("%q has the result %v", args, task.Result)
	}
	b.version = task.Version
}

func (b *branch) end(kind engine.TaskKind) {
	b.f.Engine.HandleTask(&engine.Task{Kind: kind, Saga: b.saga, Attempt: 1, Now: b.f.Now, Version: b.version})
	b.f.Engine.FlushEffects()
}

// query is a search for the documents whose n is below 5. It implements Caller and call.Parts.
type query struct {
	*Search
	call     call.Call
	server   call.Server
	now      int64
	onDetach func() // called once, if it is not nil
}

func (f *fixture) newQuery(index string, locked bool) *query {
	q := &query{now: f.Now}
	q.Search = f.node.NewSearch(q, Target{Index: index, Era: f.epoch, Locked: locked})
	return q
}

func (q *query) Ended() <-chan struct{} { return nil }
func (q *query) Len() int               { return 1 }
func (q *query) Elapsed() time.Duration { return 0 }

func (q *query) Detach() {
	if f := q.onDetach; f != nil {
		q.onDetach = nil
		f()
	}
}

func (q *query) Round(requests [][]byte) ([][]byte, error) {
	response, err := q.server.Serve(requests[0], nil)
	return [][]byte{response}, err
}

// finish returns the documents at a snapshot, as "key n x", where x is a field that is not indexed.
func (q *query) finish(snapshot txn.Version) (rows []string, err error) {
	defer q.End()
	def, _ := q.Definition()
	x := map[bool]string{false: "x", true: "$.x"}[def.OnJSON]
	args := bytes.Split([]byte("FT.SEARCH|i|@n:[0 4]|RETURN|2|n|"+x+"|LIMIT|0|9999|TIMEOUT|0"), []byte("|"))
	q.call, err = call.ParseSearch(def, args, call.Env{})
	if err != nil {
		return nil, err
	}
	statistics, err := q.Plan(q.call, q.now)
	if err = cmp.Or(err, q.ReadAt(snapshot, q.now, statistics)); err != nil {
		return nil, err
	}
	out := reply.Writer{Proto: reply.RESP2}
	q.server = q.call.NewServer(q.Search)
	err = q.call.Coordinate(q, nil, &out)
	for rest := out.Buf; len(rest) > 0; {
		var v reply.Value
		v, rest = reply.Parse(rest)
		switch text := string(v.Bulk); {
		case strings.HasPrefix(text, "doc:"):
			rows = append(rows, text)
		case v.Kind == '$' && text != "n" && text != x:
			rows[len(rows)-1] += " " + text
		}
	}
	slices.Sort(rows)
	return rows, err
}

// begin begins a query that must not fail.
func (f *fixture) begin(index string) *query {
	f.t.Helper()
	q := f.newQuery(index, false)
	if err := q.Begin(); err != nil {
		f.t.Fatal(err)
	}
	return q
}

func (f *fixture) expect(q *query, want ...string) {
	f.t.Helper()
	if got, err := q.finish(q.Version()); err != nil || !slices.Equal(got, want) {
		f.t.Fatalf("the search found %q with error %v, want %q", got, err, want)
	}
}
