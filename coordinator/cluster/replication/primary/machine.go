package primary

import (
	"errors"
	"fmt"

	"github.com/troupedb/troupe/actors/invariants"
)

// Times are measured in ticks of about 100 ms, because the node may itself have been paused.
const (
	// MaxSilentTicks is how long the primary waits for a replica that does not respond, and SuspectedSilentTicks is the
	// shortest such wait if the replica's node is suspected to be down.
	MaxSilentTicks       = 15
	SuspectedSilentTicks = 3
	// maxRedialTicks limits the delay between attempts to connect, which doubles after each failure.
	maxRedialTicks = 50
	// lingerTicks is how long a replica that no shard needs stays listed. A rollback to a recovery point may need it
	// again, and so may the next move of a rebalance.
	lingerTicks = 50
)

// The reasons for which the machine gives up a link, other than the errors that are passed to it.
var (
	ErrUnresponsive = errors.New("replica is unresponsive")
	ErrFull         = errors.New("replica does not fit within its node's maxmemory")
	ErrGone         = errors.New("replica is down or has restarted")
	ErrUnneeded     = errors.New("no shard needs the replica")
)

// linkState is the state of the connection to the replica.
type linkState uint8

const (
	detached     linkState = iota // there is no link, and commits do not wait for the replica
	connecting                    // a Connect is running
	streaming                     // the replica receives the log
	disconnected                  // the link has failed, but commits may still wait for it
	stopped                       // the machine has returned Stop
)

// membership is the replica's place in the in-sync set of the log.
type membership uint8

const (
	asynchronous membership = iota // commits do not wait for the replica
	catchingUp                     // they do, but it may lack earlier commits
	joining                        // it has all commits, and the catalog may have listed it
	listed                         // the catalog has listed it
)

// request is the step of a change of the catalog that is running. There is at most one, so that the machine's proposals
// take effect in order.
type request uint8

const (
	noRequest request = iota
	synchronizing
	adding
	dropping
	sealing
	switching
)

// Machine manages one replica, which is one incarnation of another node. It is not safe for concurrent use.
//
// Invariant I2: commits wait for the replica from before the first Add until a Drop has succeeded.
//
// Invariant I6: the replica is told to free a shard only while no Add is running, and the view includes the outcome of
// every earlier Add. The catalog therefore does not list it for that shard.
type Machine struct {
	view View
	// awaitedEpoch is the catalog's epoch after the machine's last proposal. An older view is not acted on.
	awaitedEpoch uint64

	link       linkState
	membership membership
	request    request
	// failure is the reason why the replica is leaving the in-sync sets, or nil.
	failure error
	// mustDrop is set if the catalog may rely on the replica, until a Drop has succeeded.
	mustDrop bool

	delayTicks   int // ticks until the next Connect or Drop
	redialTicks  int // the delay after the next failure
	awaitedTicks int // how long View.Awaited has been set while the replica had no link
	idleTicks    int // how long View.Needed has not been set

	syncState
	switchoverState
	actions []Action
}

// New returns the machine for a replica that has no link and is in no in-sync set. Its first event must be OnView.
func New() *Machine { return &Machine{redialTicks: 1} }

// Recover returns a machine that replaces one whose state is lost. None of the old machine's actions may still be
// running, and its link must be disconnected. The first event must be OnView.
func Recover(cause error) *Machine {
	return &Machine{redialTicks: 1, link: disconnected, membership: joining, failure: cause, mustDrop: true}
}

// OnView receives the view of each topology that the node has applied.
func (m *Machine) OnView(v View) []Action {
	if v.Awaited && !m.view.Awaited && m.link == detached {
		m.delayTicks = 0
	}
	m.updateShards(v)
	m.view = v
	if v.Gone && m.link != detached {
		m.fail(ErrGone)
	}
	return m.advance()
}

// Health is what the node has observed about the replica since the last tick.
type Health struct {
	Suspected    bool // the replica's node is suspected to be down
	Unresponsive bool // commits have waited too long for the replica
	Outgrown     bool // its shards have grown well beyond its node's maxmemory
}

// OnTick must be called about ten times a second.
func (m *Machine) OnTick(h Health) []Action {
	m.delayTicks, m.sendTicks, m.returnTicks = max(m.delayTicks-1, 0), max(m.sendTicks-1, 0), max(m.returnTicks-1, 0)
	m.awaitedTicks = countWhile(m.awaitedTicks, m.isAwaited() && m.link != streaming)
	m.idleTicks = countWhile(m.idleTicks, !m.view.Needed)
	switch {
	case m.awaitedTicks > MaxSilentTicks, m.awaitedTicks > SuspectedSilentTicks && h.Suspected:
		m.mustDrop, m.awaitedTicks = true, 0
		m.fail(ErrUnresponsive)
	case (h.Unresponsive || m.view.TooSlow) && m.membership != asynchronous && m.failure == nil:
		m.fail(ErrUnresponsive)
	case m.membership != listed || m.failure != nil:
	case h.Outgrown:
		m.lacksMemory = true
		m.fail(ErrFull)
	case m.view.Needed:
		m.emit(CompareDigest{})
	}
	return m.advance()
}

func countWhile(ticks int, condition bool) int {
	if condition {
		return ticks + 1
	}
	return 0
}

// OnConnected receives the result of a Connect.
func (m *Machine) OnConnected(err error) []Action {
	m.task = noTask
	if err != nil {
		m.fail(err)
	} else if m.link == connecting {
		m.link, m.mustRemove, m.mustInspect = streaming, true, true
	}
	return m.advance()
}

// OnLinkFailed reports that the current link has closed.
func (m *Machine) OnLinkFailed(err error) []Action {
	m.disconnect(err)
	m.fail(err)
	return m.advance()
}

// OnCaughtUp receives the result of a MakeSynchronous.
func (m *Machine) OnCaughtUp(err error) []Action {
	m.request = noRequest
	if err != nil {
		m.fail(err)
	} else if m.failure == nil {
		m.membership = joining
	}
	return m.advance()
}

// OnAdded receives the result of an Add, and the catalog's epoch after it. After an error, the entry may still take
// effect, so the replica has to be dropped.
func (m *Machine) OnAdded(epoch uint64, err error) []Action {
	m.request = noRequest
	if err != nil {
		m.disconnect(err)
		m.fail(err)
	} else {
		m.membership, m.awaitedEpoch, m.redialTicks = listed, epoch, 1
	}
	return m.advance()
}

// OnDropped receives the result of a Drop, and the catalog's epoch after it.
func (m *Machine) OnDropped(epoch uint64, err error) []Action {
	m.request = noRequest
	if err != nil {
		m.delayTicks = 1
		return m.advance()
	}
	m.mustDrop, m.awaitedEpoch = false, epoch
	if m.failure == nil {
		m.fail(ErrUnneeded)
	}
	return m.advance()
}

// Listed reports whether the replica is in the in-sync set of the log, and is not leaving it.
func (m *Machine) Listed() bool { return m.membership == listed && m.failure == nil }

func (m *Machine) isCurrent() bool { return m.view.Epoch >= m.awaitedEpoch }

func (m *Machine) isAwaited() bool { return m.view.Awaited && m.isCurrent() }

func (m *Machine) isBusy() bool { return m.request != noRequest || m.task != noTask }

// fail makes the replica leave the in-sync sets. The link stays open if it can still be of use: a replica that was slow
// may catch up, and one that is full must be told to free its data.
func (m *Machine) fail(cause error) {
	if m.isBusy() || !errors.Is(cause, ErrUnresponsive) && !errors.Is(cause, ErrFull) {
		m.disconnect(cause)
	}
	if m.failure == nil {
		m.failure, m.delayTicks = cause, 0
	}
}

func (m *Machine) disconnect(cause error) {
	if m.link == connecting || m.link == streaming {
		m.link = disconnected
		m.emit(Disconnect{cause})
	}
}

// advance starts whatever the current state calls for, and returns the actions of the current event.
func (m *Machine) advance() []Action {
	if m.failure == nil && m.link != detached && m.isCurrent() && !m.view.Needed {
		m.retire()
	}
	if m.failure != nil {
		m.leave()
	}
	switch {
	case m.failure != nil || !m.isCurrent():
	case m.link == detached && !m.view.Needed:
		m.link = stopped
		m.emit(Stop{})
	case m.link == detached && m.delayTicks == 0:
		m.link, m.task = connecting, opening
		m.emit(Connect{ReplayBacklog: m.view.HasStaleCopies})
	case m.link == streaming:
		m.join()
		m.startSwitchover()
		m.syncShards()
	}
	m.rejectSwitchovers()
	m.check()
	actions := m.actions
	m.actions = nil
	return actions
}

// check panics if the build has the invariants tag and the machine has broken an invariant.
func (m *Machine) check() {
	if !invariants.Enabled {
		return
	}
	// A replica that may be listed keeps its link until it has been dropped (replication.md, invariant I2).
	if m.membership >= joining && m.failure == nil && m.link != streaming {
		panic(fmt.Sprintf("primary: I2: the replica may be listed, but its link is in state %d", m.link))
	}
	// No shard that is being freed can be about to be confirmed (replication.md, invariant I6).
	if m.task == removing && len(m.held) > 0 {
		panic(fmt.Sprintf("primary: I6: shards are being removed while %v await their confirmation", m.held))
	}
}

func (m *Machine) emit(a Action) { m.actions = append(m.actions, a) }

// join makes commits wait for the replica, and then has the catalog list it, along with the shards that it holds. That
// is put off while further shards can be sent, so that a first full sync does not slow down commits.
func (m *Machine) join() {
	hasNews := m.isAwaited() || len(m.held) > 0 && (m.membership == listed || !m.canSend())
	switch {
	case m.request != noRequest:
	case m.membership == asynchronous && hasNews:
		m.membership, m.request = catchingUp, synchronizing
		m.emit(MakeSynchronous{})
	case m.membership == joining, m.membership == listed && hasNews:
		m.request, m.mustDrop = adding, true
		m.emit(Add{m.held})
		m.held = nil
	}
}

// retire gives up a replica that no shard needs.
func (m *Machine) retire() {
	switch {
	case m.link == stopped || m.request != noRequest:
	case !m.mustDrop:
		m.fail(ErrUnneeded)
	case (m.idleTicks >= lingerTicks || m.view.Leaving) && m.delayTicks == 0 && !m.view.ClusterStopping:
		m.request = dropping
		m.emit(Drop{Cause: ErrUnneeded, Idle: true})
	}
}

// leave takes the next step after a failure. Commits wait for the replica until the catalog has dropped it.
func (m *Machine) leave() {
	switch {
	case m.request != noRequest:
	case m.mustDrop:
		if m.delayTicks == 0 && !m.view.ClusterStopping {
			m.request = dropping
			m.emit(Drop{Cause: m.failure})
		}
	case m.task != noTask: // The task may be waiting for a stalled shard, which must not hold up the others.
		if m.membership != asynchronous {
			m.membership = asynchronous
			m.emit(MakeAsynchronous{})
		}
	case m.link == streaming && errors.Is(m.failure, ErrFull):
		m.task = freeing
		m.emit(Free{})
	case m.link == streaming:
		m.emit(MakeAsynchronous{})
		m.reset()
	default:
		m.emit(Detach{})
		m.reset()
		m.link, m.delayTicks, m.redialTicks = detached, m.redialTicks, min(2*m.redialTicks, maxRedialTicks)
		if m.view.Awaited {
			m.delayTicks = 1
		}
	}
}

// reset forgets what is known about a replica that commits no longer wait for.
func (m *Machine) reset() {
	m.membership, m.failure = asynchronous, nil
	m.held, m.missing, m.mustInspect, m.hasSent = nil, nil, true, m.hasSent && m.link == streaming
}
