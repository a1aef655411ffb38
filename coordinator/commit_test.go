package coordinator

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

// The following methods play the successful steps of an MSET whose home is on node 4; see newRemoteTranscript.

func (tr *transcript) grantID() {
	tr.t.Helper()
	tr.expect("Begin to node 4")
	tr.respond("Begin", 4, engine.ResponseBegun)
	tr.expect("Prepare to node 4", "Prepare to node 2")
}

func (tr *transcript) voteYes() {
	tr.t.Helper()
	tr.respond("Prepare", 4, engine.ResponseRan)
	tr.expect()
	tr.respond("Prepare", 2, engine.ResponseRan)
	tr.expect("Decide to node 4")
}

func (tr *transcript) confirmDecision() {
	tr.t.Helper()
	tr.expectNoReply()
	tr.respond("Decide", 4, engine.ResponseDecided)
	tr.expect("Commit message to node 4", "Commit message to node 2")
	tr.expectEnd("+OK")
}

func (tr *transcript) confirmAborts() {
	tr.t.Helper()
	tr.expect("Cancel to node 4", "Abort to node 4", "Abort to node 2")
	tr.respond("Abort", 4, engine.ResponseAborted)
	tr.expect()
	tr.respond("Abort", 2, engine.ResponseAborted)
}

// With a home on this node, a write costs one round trip, and the reply does not wait for the acknowledgments.
func TestLocalHome(t *testing.T) {
	tr := newTranscript(t)
	tr.mset()
	tr.expect("Prepare to node 2")
	tr.expectNoReply()
	tr.respond("Prepare", 2, engine.ResponseRan)
	tr.expect("Commit message to node 2")
	tr.expectEnd("+OK")
	if got := tr.getLocal(); got != "*1 $1 1" {
		t.Errorf("MGET: %s", got)
	}
}

// A node without shards uses a participant as the home, and tells it about all shards that have prepared.
func TestRemoteHome(t *testing.T) {
	tr := newRemoteTranscript(t)
	tr.mset()
	tr.grantID()
	tr.voteYes()
	tr.confirmDecision()
	id := txn.ID{Home: localShard, Epoch: 1, Seq: tr.request("Begin", 4).Attempt}
	shards := []txn.ShardEpoch{{Shard: localShard, Epoch: 1}, {Shard: remoteShard, Epoch: 1}}
	for _, req := range []*engine.SagaRequest{
		tr.request("Prepare", 4), tr.request("Prepare", 2), tr.request("Decide", 4),
	} {
		if req.Txn != id || !slices.Equal(req.Participants, shards) || req.SharesLog {
			t.Errorf("sent %+v, want transaction %v with participants %v", req, id, shards)
		}
	}
}

// A refused Begin is sent to the next candidate. If all refuse, the call starts again at the next tick.
func TestRefusedBegin(t *testing.T) {
	tr := newRemoteTranscript(t)
	tr.mset()
	tr.expect("Begin to node 4")
	tr.respond("Begin", 4, engine.ResponseHomeRefused)
	tr.expect("Begin to node 2")
	tr.respond("Begin", 2, engine.ResponseHomeRefused)
	tr.expect()

	tr.tick(1)
	tr.expect("Begin to node 4")
	tr.respond("Begin", 4, engine.ResponseHomeRefused)
	tr.expect("Begin to node 2")
	tr.respond("Begin", 2, engine.ResponseBegun)
	tr.expect("Prepare to node 4", "Prepare to node 2")
	tr.respond("Prepare", 4, engine.ResponseRan)
	tr.respond("Prepare", 2, engine.ResponseRan)
	tr.expect("Decide to node 2")
	tr.respond("Decide", 2, engine.ResponseDecided)
	tr.expect("Commit message to node 4", "Commit message to node 2")
	tr.expectEnd("+OK")
}

// A refused Decide had no effect, so the attempt is aborted and the call runs again as a new transaction.
func TestRefusedDecide(t *testing.T) {
	tr := newRemoteTranscript(t)
	tr.mset()
	tr.grantID()
	tr.voteYes()
	refused := tr.request("Decide", 4).Txn
	tr.respond("Decide", 4, engine.ResponseHomeRefused)
	tr.confirmAborts()
	if abort := tr.request("Abort", 2); abort.Txn != refused || !abort.WillRetry {
		t.Errorf("sent %+v, want an abort of %v that announces a retry", abort, refused)
	}

	tr.tick(1)
	tr.grantID()
	tr.voteYes()
	tr.confirmDecision()
	if tr.request("Decide", 4).Txn == refused {
		t.Errorf("transaction %v was used again", refused)
	}
}

// A slow step keeps the coordinator from telling the home that it is alive. The home must wait longer for each retry,
// or the call would never succeed.
func TestSlowAttemptGetsMoreTime(t *testing.T) {
	tr := newRemoteTranscript(t)
	tr.mset()
	for want, millis := range []int64{5000, 5000, 10} {
		tr.grantID()
		if got := tr.request("Begin", 4).Timeouts; got != want {
			t.Errorf("attempt %d reported %d timeouts", want+1, got)
		}
		tr.millis += millis
		tr.voteYes()
		tr.respond("Decide", 4, engine.ResponseHomeRefused)
		tr.confirmAborts()
		tr.tick(1)
	}
	tr.grantID()
	if got := tr.request("Begin", 4).Timeouts; got != 2 {
		t.Errorf("a quick refusal changed the timeouts to %d", got)
	}
	tr.voteYes()
	tr.confirmDecision()
}

// A transaction that has changed nothing still needs a decision. Its home may have aborted it in the meantime, in which
// case a participant may have released its locks before the other participants read their keys.
func TestTransactionWithoutChangesIsDecided(t *testing.T) {
	tr := newRemoteTranscript(t)
	tr.stepsChangeNothing = true
	tr.mset()
	tr.grantID()
	tr.voteYes()
	tr.respond("Decide", 4, engine.ResponseHomeRefused)
	tr.confirmAborts()
	tr.expectNoReply()

	tr.tick(1)
	tr.grantID()
	tr.voteYes()
	tr.confirmDecision()
}

// If the response to a Decide does not arrive, the transaction may have committed. The coordinator must not abort the
// participants or run the call again.
func TestLostDecideResponse(t *testing.T) {
	for name, giveUp := range map[string]func(*transcript){
		"timeout":    func(tr *transcript) { tr.tick(10_000 / txn.TickMillis) },
		"lost lease": func(tr *transcript) { tr.sagas.Fence() },
		"home restarts": func(tr *transcript) {
			tr.changeTopology(func(topo *topology.Topology) { topo.Member(4).IncarnationID = 5 })
			tr.tick(1)
		},
	} {
		t.Run(name, func(t *testing.T) {
			tr := newRemoteTranscript(t)
			tr.mset()
			tr.grantID()
			tr.voteYes()
			tr.tick(2 * silenceTicks)
			tr.expectNoReply()
			giveUp(tr)
			tr.ignore("KeepPending to node 4")
			tr.expectEnd("-" + string(saga.ErrUnknown))
		})
	}
}

// A home that has neither a replica nor a disk may lose its data, and its sweep then commits a transaction that is
// still prepared everywhere. A call may therefore report that it had no effect only if every abort was confirmed.
func TestUnconfirmedAbort(t *testing.T) {
	setDown := func(tr *transcript) {
		tr.changeTopology(func(topo *topology.Topology) { topo.Member(2).State = topology.Down })
		tr.tick(2)
	}
	respond := func(kind engine.ResponseKind) func(*transcript) {
		return func(tr *transcript) { tr.respond("Abort", 2, kind) }
	}
	withDisk := func(topo *topology.Topology) { topo.Member(4).DiskID = 1 }
	withReplica := func(topo *topology.Topology) {
		topo.Member(4).InSync = []topology.Replica{{Member: 1, IncarnationID: 1}}
		for i := range topo.Assignments {
			topo.Assignments[i].InSync = topology.NewMemberSet(topo.Assignments[i].Primary, 1)
		}
	}
	afterLoss := func(topo *topology.Topology) {
		withDisk(topo)
		topo.Assignments[localShard].LostBefore = 2
	}
	unreplicated := func(*topology.Topology) {}
	rolledBack, unknown := "-"+string(saga.ErrRolledBack), "-"+string(saga.ErrUnknown)
	for _, c := range []struct {
		name  string
		home  func(*topology.Topology)
		waits bool              // The reply must wait for node 2.
		node2 func(*transcript) // what becomes of the abort on node 2
		want  string
	}{
		{"unreplicated home, confirmed", unreplicated, true, respond(engine.ResponseAborted), rolledBack},
		{"unreplicated home, ignored", unreplicated, true, respond(engine.ResponseStillPrepared), unknown},
		{"unreplicated home, unconfirmed", unreplicated, true, setDown, unknown},
		{"home has lost data", afterLoss, true, setDown, unknown},
		{"home with a disk", withDisk, false, setDown, rolledBack},
		{"home with a replica", withReplica, false, setDown, rolledBack},
	} {
		t.Run(c.name, func(t *testing.T) {
			tr := newRemoteTranscript(t)
			tr.mset()
			tr.grantID()
			tr.changeTopology(c.home)
			tr.respond("Prepare", 4, engine.ResponseFailed)
			tr.expect("Cancel to node 4", "Abort to node 4", "Abort to node 2")
			tr.respond("Abort", 4, engine.ResponseAborted)
			tr.tick(2)
			tr.expect("Abort to node 2")
			if tr.loop.done == c.waits {
				t.Fatalf("replied = %v while node 2 has not confirmed the abort", tr.loop.done)
			}
			c.node2(tr)
			tr.expectEnd(c.want)
		})
	}
}

// silenceTicks is how long a node may be silent in a call's first attempt, counted from the first probe.
const silenceTicks = 12

// A silent node is probed, but its round is never resent. The attempt is aborted if the silence lasts, and the
// next attempt waits twice as long.
func TestSilentNode(t *testing.T) {
	tr := newRemoteTranscript(t)
	tr.mset()
	for _, limit := range []int{silenceTicks, 2 * silenceTicks} {
		tr.grantID()
		tr.respond("Prepare", 4, engine.ResponseRan)
		for range limit / 2 {
			tr.tick(2)
			tr.expect("KeepPending to node 4", "KeepPending to node 4", "Probe to node 2")
		}
		tr.tick(2)
		tr.ignore("KeepPending to node 4")
		tr.confirmAborts()
	}
	tr.grantID()
	tr.voteYes()
	tr.confirmDecision()
}

// A wound from a node that cannot reach the coordinator is lost, and a deadlock would then last until the link heals.
// An attempt that waits for locks must therefore keep hearing from the nodes that have already responded.
func TestSilentNodeThatHasResponded(t *testing.T) {
	tr := newRemoteTranscript(t)
	tr.mset()
	tr.grantID()
	tr.respond("Prepare", 2, engine.ResponseRan)
	wait := func() {
		tr.respond("Prepare", 4, engine.ResponseWaiting)
		tr.tick(1)
		tr.ignore("KeepPending to node 4")
		tr.ignore("Probe to node 4")
	}
	for range 2 * silenceTicks {
		tr.respond("Prepare", 2, engine.ResponseIdle)
		wait()
		tr.expect("KeepLocks to node 2")
	}
	for range silenceTicks {
		tr.expect()
		wait()
	}
	tr.confirmAborts()
	tr.grantID()
	tr.voteYes()
	tr.confirmDecision()
}

// A node that answers its probes may wait for locks for any length of time.
func TestWaitingNodeIsNotSilent(t *testing.T) {
	tr := newRemoteTranscript(t)
	tr.mset()
	tr.grantID()
	for range 2 * silenceTicks {
		tr.tick(2)
		tr.expect("KeepPending to node 4", "KeepPending to node 4", "Probe to node 4", "Probe to node 2")
		tr.respond("Probe", 4, engine.ResponseWaiting)
		tr.respond("Probe", 2, engine.ResponseWaiting)
	}
	tr.voteYes()
	tr.confirmDecision()
}

// A node releases its unprepared branches if the coordinator is silent. It must then refuse the attempt's later
// rounds, which would otherwise commit without the earlier changes.
func TestRoundAfterReleaseIsRefused(t *testing.T) {
	f, p := newPeerFixture(t)
	if got := f.exchange(p, f.remoteSet("1")); got != engine.ResponseRan {
		t.Fatalf("round 1 got response %d", got)
	}
	f.waitFor("the release", func() bool { f.sagas.Tick(f.now); return f.sagas.Live() == 0 })
	f.settle()

	later := f.remoteSet("2")
	later.Round = 2
	for _, id := range []txn.ID{{}, {Home: remoteShard, Epoch: 1, Seq: 1}} {
		later.Txn = id
		if got := f.exchange(p, later); got != engine.ResponseRejected {
			t.Errorf("round 2 with transaction %v got response %d", id, got)
		}
	}
	probe := &engine.SagaRequest{Kind: engine.RequestProbe, Saga: later.Saga, Attempt: later.Attempt, Round: 1}
	if got := f.exchange(p, probe); got != engine.ResponseRejected {
		t.Errorf("the probe got response %d", got)
	}
	f.settle()
	if got := f.getLocal(); got != "*1 $-1" {
		t.Errorf("MGET: %s", got)
	}
}

// If a node refuses a later round, the coordinator aborts and runs the call again from its first round.
func TestRefusedRoundRestartsTheCall(t *testing.T) {
	tr := newTranscript(t)
	tr.node.Env.NewWorkspace = nil // The script sends its command as it is.
	tr.start("EVAL", "return redis.call('SET', ARGV[1], 1).ok", "0", tr.keyOnShard(remoteShard))
	tr.expect("Run to node 2")
	tr.respond("Run", 2, engine.ResponseRan)
	tr.expect("Prepare to node 2")
	tr.respond("Prepare", 2, engine.ResponseRejected)
	tr.expect("Abort to node 2")
	tr.respond("Abort", 2, engine.ResponseAborted)

	tr.await("a retry", func() bool {
		if len(tr.sent) == 0 {
			tr.tick(1)
		}
		return len(tr.sent) > 0
	})
	tr.expect("Run to node 2")
	if run := tr.request("Run", 2); run.Round != 1 || run.Attempt <= tr.request("Abort", 2).Attempt {
		t.Errorf("sent %+v, want the first round of a new attempt", run)
	}
	tr.respond("Run", 2, engine.ResponseRan)
	tr.expect("Prepare to node 2")
	tr.respond("Prepare", 2, engine.ResponseRan)
	tr.expect("Commit message to node 2")
	tr.expectEnd("$2 OK")
}
