package coordinator

import (
	"maps"
	"slices"
	"sync"

	"github.com/troupedb/troupe/coordinator/participant"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
)

// Coordinators runs the coordinated sagas of a node's clients. It also hosts the node's participants in the sagas of
// all nodes. It is safe for concurrent use.
type Coordinators struct {
	env          *saga.Env
	runtime      Runtime
	participants participantSets
	peers        Peers

	mu       sync.Mutex
	live     map[engine.SagaID]*instance
	waiters  map[engine.SagaID]*engine.Waiter // waiters of blocked calls; see RegisterWaiter
	inDoubt  []engine.SagaID                  // the last maxInDoubt sagas whose outcome was left to their participants
	lastTick int64                            // Unix milliseconds

	instancePool sync.Pool // of *instance
}

// maxInDoubt limits the length of Coordinators.inDoubt. A saga's outcome is left to its participants after a bug or
// when other nodes are down.
const maxInDoubt = 4096

// Submit starts a saga for a call. The call must own its memory (see Call.Clone) and have Post set. Submit calls done
// once, on any goroutine, when the reply is in call.Out. If call.Block was called, that reply is empty and the client
// is answered through its waiter instead.
//
// If driver is not nil, the caller's event loop drives the saga, so that its first requests are sent before the loop's
// later commands. Otherwise an actor drives it.
func (n *Coordinators) Submit(d Driver, call *saga.Call, done func()) {
	c := &instance{n: n, id: n.env.NewID(call.Now), call: call, done: done}
	if c.driver = d; d != nil {
		n.launch(c)
		return
	}
	n.start(c, nil)
}

// Handoff returns the Handoff function for the waiter of a blocked call. When one of the call's keys becomes ready,
// that function runs the call again as a saga with the given ID. It calls done as Submit does.
func (n *Coordinators) Handoff(
	id engine.SagaID, call *saga.Call, done func(),
) func(db int, key []byte, position uint64) {
	return func(db int, key []byte, position uint64) {
		handed := &saga.Handoff{Shard: n.env.ShardOf(key), DB: db, Key: slices.Clone(key), Position: position}
		n.start(&instance{n: n, id: id, call: call, done: done}, handed)
	}
}

// Live returns the number of sagas and participants on this node that have not ended.
func (n *Coordinators) Live() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	live := len(n.live)
	n.participants.each(func(p *participant.Participants) { live += p.Live() })
	return live
}

// tickMillis is the interval at which coordinators check for lost responses. Local responses are never lost, but a
// wound may arrive before its coordinator can handle it.
const tickMillis = 100

// Tick drives retransmissions and timeouts. It must be called about every tickMillis, with the time in Unix
// milliseconds.
func (n *Coordinators) Tick(now int64) {
	n.mu.Lock()
	due := now-n.lastTick >= tickMillis || now < n.lastTick
	if due {
		n.lastTick = now
	}
	n.mu.Unlock()
	if due {
		n.env.Eras.Tick()
		n.participants.each(func(p *participant.Participants) { p.Tick(now) })
		n.Resend()
	}
}

// Resend makes sagas repeat their unanswered requests, which reroutes them if their shards have moved. It must be
// called whenever the topology changes.
func (n *Coordinators) Resend() {
	n.each(func(c *instance) {
		if c.ticks++; c.ticks > 1 { // A saga that has just started has nothing to resend yet.
			c.enqueue(tickMsg{})
		}
	})
}

// Abandon unwinds the programs of all sagas, which releases their goroutines. It is for the simulator, in which a node
// can crash while the Go program keeps running. The Coordinators must not be used afterward.
func (n *Coordinators) Abandon() { n.each(func(c *instance) { c.coordinator.Abandon() }) }

// each calls f for every live saga, oldest first.
func (n *Coordinators) each(f func(*instance)) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(n.live)) {
		f(n.live[id])
	}
}

func (n *Coordinators) start(c *instance, handed *saga.Handoff) {
	c.coordinator = *n.env.NewCoordinator(c.id, c.call, c, handed)
	n.register(c)
	n.runtime.OnBegin(c.id, c.call, c.tickets())
	n.runtime.Spawn(c)
}

func (n *Coordinators) register(c *instance) {
	n.mu.Lock()
	n.live[c.id] = c
	n.mu.Unlock()
}

// unregister removes a saga that has ended from the node.
func (c *instance) unregister() {
	c.n.mu.Lock()
	offers := c.unregisterLocked(c.coordinator.InDoubt())
	c.n.mu.Unlock()
	c.n.declineOffers(offers)
}

// dropFailed removes a coordinator that has panicked maxPanics times. Its participants decide the outcome among
// themselves.
func (n *Coordinators) dropFailed(c *instance) {
	n.mu.Lock()
	offers := c.unregisterLocked(true)
	n.mu.Unlock()
	n.declineOffers(offers)
}

// declineOffers gives back the ready keys that shards offered to a running saga and that the saga did not release.
// Other clients would otherwise wait for those keys until the shards repeat their offers.
func (n *Coordinators) declineOffers(offers []*engine.SagaResponse) {
	for _, a := range offers {
		n.HandleResponse(a)
	}
}

// declineOffersEarly declines the offers of a saga that has replied but not ended. The saga may be waiting for an
// unreachable node, and the keys must not stay locked for that long.
func (c *instance) declineOffersEarly() {
	c.n.mu.Lock()
	offers := c.offers
	c.offers = nil
	c.n.mu.Unlock()
	for _, a := range offers {
		c.n.dismissOrphan(a)
	}
}

// unregisterLocked removes the saga from the node and returns the offers to decline. If inDoubt is set, its
// participants will be told to decide among themselves. The caller must hold Coordinators.mu.
func (c *instance) unregisterLocked(inDoubt bool) (offers []*engine.SagaResponse) {
	n := c.n
	delete(n.live, c.id)
	offers, c.offers = c.offers, nil
	if !inDoubt {
		return offers
	}
	if n.inDoubt = append(n.inDoubt, c.id); len(n.inDoubt) > maxInDoubt {
		n.inDoubt[1] = max(n.inDoubt[0], n.inDoubt[1]) // See leftInDoubt.
		n.inDoubt = n.inDoubt[1:]
	}
	return offers
}

// leftInDoubt reports whether the outcome of an ended saga may have been left to its participants. Once the list of
// such sagas is full, its first entry also stands for all older sagas. The caller must hold Coordinators.mu.
func (n *Coordinators) leftInDoubt(id engine.SagaID) bool {
	return slices.Contains(n.inDoubt, id) || len(n.inDoubt) == maxInDoubt && id <= n.inDoubt[0]
}
