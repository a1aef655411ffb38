package migrate

import (
	"fmt"
	"slices"
	"strconv"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// world is a seeded simulation of two nodes, a catalog and the clients of one shard, with injected faults.
type world struct {
	t        *testing.T
	rand     *rng.Rand
	now      int64
	table    *command.Table
	handlers []engine.Handler
	nodes    [3]*node // indexed by member number, starting at 1

	assigned  topology.Assignment
	versions  []topology.Assignment // the history of assignments
	proposals []func()
	inFlight  []packet
	faultFree bool // no more faults are injected
	linkDown  bool // the link between the nodes is down

	model   map[string]string // the acknowledged state of the keys
	commits int
	aborts  int
	crashes int
	clients int
}

// node is one simulated node.
type node struct {
	number         topology.MemberNumber
	e              *engine.Engine
	source         *Source
	target         *Target
	seen           int      // index in world.versions of the latest assignment that the node has seen
	pendingActions []Action // pending actions on its shard, in order
	incarnation    int
}

type packet struct {
	to    topology.MemberNumber
	bytes []byte
}

func newWorld(t *testing.T, seed uint64, table *command.Table, run []engine.Handler) *world {
	w := &world{t: t, rand: rng.New(seed), table: table, handlers: run, model: map[string]string{}}
	w.assigned = topology.Assignment{Primary: 1, Epoch: 1}
	w.versions = []topology.Assignment{w.assigned}
	for n := range 2 {
		w.nodes[n+1] = &node{number: topology.MemberNumber(n + 1), seen: -1}
		w.boot(w.nodes[n+1])
	}
	return w
}

type nopEffects struct{}

func (nopEffects) Notify(engine.Event) {}

// boot starts a new incarnation of a node, with its shard closed and empty.
func (w *world) boot(n *node) {
	n.e = engine.New(engine.Options{
		Slots: slot.Count, Seed: w.rand.Uint64(), Handlers: w.handlers, Effects: nopEffects{},
		Config: engine.DefaultConfig(),
	})
	n.e.SetCoordinators(0, enginetest.Coordinators{})
	n.e.Close()
	n.source, n.target, n.pendingActions = nil, nil, nil
	n.incarnation++
}

// setAssignment records a new assignment in the simulated catalog.

func (w *world) setAssignment(assignment topology.Assignment) {
	w.assigned = assignment
	w.versions = append(w.versions, assignment)
}

func (w *world) propose(f func()) {
	if !w.faultFree && w.rand.Intn(3) == 0 {
		return // The proposal is lost.
	}
	w.proposals = append(w.proposals, f)
	if !w.faultFree && w.rand.Intn(5) == 0 {
		w.proposals = append(w.proposals, f)
	}
}

func (w *world) begin() {
	assignment := w.assigned
	assignment.MoveTarget, assignment.MoveID = 3-assignment.Primary, uint64(len(w.versions))
	w.setAssignment(assignment)
}

func (w *world) commit(move uint64) {
	assignment := w.assigned
	if assignment.MoveID != move {
		return
	}
	w.commits++
	assignment.Primary, assignment.MoveTarget, assignment.MoveID, assignment.SourceMoveID =
		assignment.MoveTarget, 0, 0, move
	assignment.Epoch++
	w.setAssignment(assignment)
}

func (w *world) abort(move uint64) {
	assignment := w.assigned
	if assignment.MoveID != move {
		return
	}
	w.aborts++
	assignment.MoveTarget, assignment.MoveID = 0, 0
	w.setAssignment(assignment)
}

// crash restarts a node. Its shard's data is lost, and any move is cancelled.
func (w *world) crash(n *node) {
	w.crashes++
	w.boot(n)
	assignment := w.assigned
	assignment.MoveTarget, assignment.MoveID = 0, 0
	if assignment.Primary == n.number {
		assignment.Epoch++
		assignment.LostAt = w.now
		w.model = map[string]string{}
	}
	w.setAssignment(assignment)
	n.seen = len(w.versions) - 2 // The first assignment that the node sees is the one from its rejoin.
}

// deliverAssignment delivers a version of the assignment to a node.
func (w *world) deliverAssignment(n *node, version int) {
	if version <= n.seen {
		return
	}
	n.seen = version
	assignment := w.versions[version]
	if n.source != nil {
		w.dispatch(n, n.source.Assigned(assignment, w.now))
		if n.source.Done() {
			n.source = nil
		}
	}
	if n.target != nil {
		w.dispatch(n, n.target.Assigned(assignment))
		if err := n.target.Err(); err != nil {
			w.t.Fatal(err)
		}
		if n.target.Done() {
			n.target = nil
		}
	}
	w.settle(n)
	switch {
	case assignment.MoveID != 0 && assignment.Primary == n.number && n.source == nil:
		w.reopen(n, assignment)
		n.source = NewSource(0, assignment, w.now)
		w.dispatch(n, n.source.Begin(w.now))
	case assignment.MoveID != 0 && assignment.MoveTarget == n.number && n.target == nil:
		n.target = NewTarget(0, assignment)
		w.dispatch(n, n.target.Begin())
	case assignment.Primary == n.number:
		w.reopen(n, assignment)
	}
}

// reopen opens a shard that is empty after a crash.
func (w *world) reopen(n *node, assignment topology.Assignment) {
	if n.e.Closed() {
		n.e.Open(assignment.Epoch)
	}
}

// dispatch performs sends and proposals, and queues the shard's actions in order.
func (w *world) dispatch(n *node, actions []Action) {
	for _, a := range actions {
		switch a := a.(type) {
		case Send:
			if len(a.Frame.Body) > engine.MaxChunkBytes {
				w.t.Fatal("oversized frame")
			}
			w.send(3-n.number, a.Frame.Append(nil))
		case ProposeCommit:
			w.propose(func() { w.commit(a.Move) })
		case ProposeAbort:
			w.propose(func() { w.abort(a.Move) })
		default:
			n.pendingActions = append(n.pendingActions, a)
		}
	}
}

func (w *world) send(to topology.MemberNumber, bytes []byte) {
	if w.linkDown || !w.faultFree && w.rand.Intn(8) == 0 {
		return
	}
	w.inFlight = append(w.inFlight, packet{to, bytes})
	if !w.faultFree && w.rand.Intn(8) == 0 {
		w.inFlight = append(w.inFlight, packet{to, bytes})
	}
}

// deliver delivers one frame, usually the oldest.
func (w *world) deliver() {
	if len(w.inFlight) == 0 {
		return
	}
	i := 0
	if !w.faultFree && w.rand.Intn(4) == 0 {
		i = w.rand.Intn(len(w.inFlight))
	}
	f := w.inFlight[i]
	w.inFlight = slices.Delete(w.inFlight, i, i+1)
	frame, err := Parse(f.bytes)
	if err != nil {
		w.t.Fatal(err)
	}
	n := w.nodes[f.to]
	switch {
	case frame.Kind == FrameChunk && n.target != nil:
		w.dispatch(n, n.target.Frame(&frame))
	case frame.Kind != FrameChunk && n.source != nil:
		w.dispatch(n, n.source.Frame(&frame, w.now))
	}
}

// runNextAction performs the next action on a node's shard.
func (w *world) runNextAction(n *node) {
	if len(n.pendingActions) == 0 {
		return
	}
	a := n.pendingActions[0]
	n.pendingActions = n.pendingActions[1:]
	switch a := a.(type) {
	case BeginExport:
		n.e.BeginExport(a.Move)
	case ExportChunk:
		chunk, done := n.e.ExportChunk(a.Move, 200) // small chunks, so that there are many
		if n.source != nil && n.source.Move() == a.Move {
			p := n.e.ExportProgress()
			if w.rand.Intn(10) == 0 {
				p.PendingBytes += ThrottleBacklog // as if clients wrote faster
			}
			w.dispatch(n, n.source.Chunk(chunk, done, nil, p, w.now))
		}
	case Seal:
		n.e.Seal()
	case Unseal:
		n.e.Unseal()
	case AbortExport:
		n.e.EndExport(true)
		n.e.Unseal()
	case Drop:
		n.e.Close()
		n.e.EndExport(false)
	case BeginImport:
		n.e.BeginImport(a.Move, shard.Makers())
	case ImportChunk:
		err := n.e.ImportChunk(a.Chunk)
		if n.target != nil && n.target.importing {
			w.dispatch(n, n.target.Imported(n.e.ImportComplete(), err))
		}
	case Open:
		if err := n.e.EndImport(0); err != nil {
			w.t.Fatal(err)
		}
		n.e.Open(a.Epoch)
	case Discard:
		n.e.AbortImport()
	}
}

// settle performs all pending actions on a node's shard, before a new move starts there.
func (w *world) settle(n *node) {
	for len(n.pendingActions) > 0 {
		w.runNextAction(n)
	}
}

// runClientCommand sends a random command to a node. The reply, whether immediate or delayed, either updates the model
// or must match it.
func (w *world) runClientCommand(n *node) {
	w.clients++
	key := fmt.Sprint("key ", w.rand.Intn(40))
	argv := []string{"GET", key}
	if w.rand.Intn(3) > 0 {
		argv = []string{"SET", key, strconv.Itoa(w.clients)}
	} else if w.rand.Intn(4) == 0 {
		argv = []string{"~del", key}
	}
	var args [][]byte
	for _, arg := range argv {
		args = append(args, []byte(arg))
	}
	info := w.table.Internal(argv[0])
	if info == nil {
		info, _ = w.table.Resolve(args)
	}
	incarnation, out := n.incarnation, &reply.Writer{}
	r := &engine.Request{Cmd: info, Slot: slot.Of(args[1]), Key: 1, Args: args, Out: out, Now: w.now}
	r.Done = func() {
		if r.Refused || n.incarnation != incarnation {
			return
		}
		w.checkReply(n, argv, string(out.Buf))
	}
	if !n.e.Handle(r) {
		r.Done()
	}
}

func (w *world) checkReply(n *node, argv []string, got string) {
	if w.assigned.Primary != n.number && n.seen == len(w.versions)-1 {
		w.t.Fatalf("node %d replied although it knows that it is not the primary", n.number)
	}
	value, exists := w.model[argv[1]]
	switch argv[0] {
	case "SET":
		w.model[argv[1]] = argv[2]
	case "~del":
		delete(w.model, argv[1])
		if want := map[bool]string{true: ":1\r\n", false: ":0\r\n"}[exists]; got != want {
			w.t.Fatalf("node %d: %q returned %q, want %q", n.number, argv, got, want)
		}
	default:
		want := "$-1\r\n"
		if exists {
			want = fmt.Sprintf("$%d\r\n%s\r\n", len(value), value)
		}
		if got != want {
			w.t.Fatalf("node %d: %q returned %q, want %q", n.number, argv, got, want)
		}
	}
}

// serves reports whether the node would accept a write to the shard.
func (n *node) serves() bool { return !n.e.Closed() && !n.e.AnyLocked() }

func (w *world) step() {
	n := w.nodes[1+w.rand.Intn(2)]
	switch k := w.rand.Intn(100); {
	case k < 35:
		w.runNextAction(n)
	case k < 60:
		w.deliver()
	case k < 75:
		w.runClientCommand(n)
	case k < 87:
		w.now += int64(w.rand.Intn(20))
		n.e.Tick(w.now)
		if n.source != nil {
			w.dispatch(n, n.source.Tick(w.now, int(n.e.Stats.ExportPendingBytes.Load())))
		}
	case k < 91:
		if len(w.proposals) > 0 {
			f := w.proposals[0]
			w.proposals = w.proposals[1:]
			f()
		}
	case k < 96:
		if n.seen < len(w.versions)-1 {
			w.deliverAssignment(n, n.seen+1+w.rand.Intn(len(w.versions)-1-n.seen))
		}
	case w.faultFree:
	case k < 97:
		w.linkDown = !w.linkDown
		w.inFlight = nil
		if !w.linkDown {
			w.reconnect()
		}
	case k < 98:
		w.now += int64(w.rand.Intn(1500)) // a pause
		if n.source != nil && w.rand.Intn(3) == 0 {
			w.dispatch(n, n.source.Suspected(w.now)) // The suspicion may be false.
		}
	default:
		if w.rand.Intn(12) == 0 {
			w.crash(n)
		}
	}
	if w.nodes[1].serves() && w.nodes[2].serves() {
		w.t.Fatal("both nodes are serving")
	}
}

func (w *world) reconnect() {
	for _, n := range w.nodes[1:] {
		if n.source != nil {
			w.dispatch(n, n.source.Reconnected(w.now))
		}
		if n.target != nil {
			w.dispatch(n, n.target.Reconnected())
		}
	}
}

// finish stops the faults, runs until the move has ended and checks the result.
func (w *world) finish() {
	w.faultFree = true
	if w.linkDown {
		w.linkDown = false
		w.reconnect()
	}
	for range 100_000 {
		w.step()
		a, b := w.nodes[1], w.nodes[2]
		if w.assigned.MoveID == 0 && a.seen == len(w.versions)-1 && b.seen == a.seen && a.source == nil &&
			b.source == nil &&
			a.target == nil && b.target == nil && len(a.pendingActions)+len(b.pendingActions) == 0 {
			w.check()
			return
		}
	}
	w.t.Fatalf("the move did not end: %+v, %+v", w.assigned, w.nodes[w.assigned.Primary].source.Status())
}

func (w *world) check() {
	primary, other := w.nodes[w.assigned.Primary], w.nodes[3-w.assigned.Primary]
	if !primary.serves() || !other.e.Closed() {
		w.t.Fatalf("primary serving = %v, other node closed = %v", primary.serves(), other.e.Closed())
	}
	if primary.e.Epoch() != w.assigned.Epoch {
		w.t.Fatalf("the primary serves at epoch %d, want %d", primary.e.Epoch(), w.assigned.Epoch)
	}
	for range 200 {
		w.runClientCommand(primary)
	}
	if n := primary.e.KS.Len(0); n != len(w.model) {
		w.t.Fatalf("%d keys, want %d", n, len(w.model))
	}
}

// TestSimulation moves a shard back and forth while frames are lost, duplicated and delayed, the link breaks, nodes
// pause and crash, proposals are lost and topologies lag. At most one node may serve at any step, and acknowledged
// writes must survive every move.
func TestSimulation(t *testing.T) {
	slowtest.Skip(t)
	commands := shard.Commands()
	table, err := command.NewTable(enginetest.Specs(commands))
	if err != nil {
		t.Fatal(err)
	}
	run := engine.Handlers(table, commands)
	var commits, aborts, crashes int
	for seed := range uint64(400) {
		ok := t.Run(fmt.Sprint(seed), func(t *testing.T) {
			w := newWorld(t, seed, table, run)
			for range 3 {
				for range 100 {
					w.step()
				}
				if w.assigned.MoveID == 0 {
					w.begin()
				}
				for range w.rand.Intn(1500) {
					w.step()
				}
			}
			w.finish()
			commits, aborts, crashes = commits+w.commits, aborts+w.aborts, crashes+w.crashes
		})
		if !ok {
			break
		}
	}
	t.Logf("%d commits, %d aborts, %d crashes", commits, aborts, crashes)
	if commits < 100 || aborts < 20 || crashes < 100 {
		t.Errorf("insufficient coverage: %d commits, %d aborts, %d crashes", commits, aborts, crashes)
	}
}
