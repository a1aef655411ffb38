package coordinator

import (
	"maps"
	"slices"
	"sync"

	"github.com/troupedb/troupe/coordinator/participant"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
)

// Coordinators runs a node's calls that go by messages. It also has the node's participants
// in the sagas of all nodes.
type Coordinators struct {
	env          *saga.Env
	runtime      Runtime
	participants participantSets
	peers        Peers

	mu       sync.Mutex
	live     map[engine.SagaID]*instance
	waiters  map[engine.SagaID]*engine.Waiter // of blocked calls, see Await
	inDoubt  []engine.SagaID                  // the last maxFailed sagas whose participants were left to decide
	lastTick int64                            // Unix milliseconds of the last tick

	instancePool sync.Pool // of *instance
}

// maxFailed bounds how many sagas are remembered whose participants were left to decide: by a defect, or as others
// were down.
const maxInDoubt = 4096

// Submit carries out a call, which must own its memory (Call.Own) and have Post.
// It calls done once, on any goroutine, when the reply is in call.Out. If call.Block
// was called the reply is empty: the client is answered through that.
//
// With a Driver the caller's event loop drives the saga, so that its first orders leave before the loop's later commands
// do. With nil an actor does.
func (n *Coordinators) Submit(d Driver, call *saga.Call, done func()) {
	c := &instance{n: n, id: n.env.NewID(call.Now), call: call, done: done}
	if c.driver = d; d != nil {
		n.launch(c)
		return
	}
	n.start(c, nil)
}

// Handoff returns the function Handoff of a blocked call's waiter. When one of its keys
// is ready, that function runs the call again, as the saga id. done is as Submit's.
func (n *Coordinators) Handoff(id engine.SagaID, call *saga.Call, done func()) func(db int, key []byte, position uint64) {
	return func(db int, key []byte, position uint64) {
		handed := &saga.Handoff{Shard: n.env.ShardOf(key), DB: db, Key: slices.Clone(key), Position: position}
		n.start(&instance{n: n, id: id, call: call, done: done}, handed)
	}
}

// Live returns how many sagas and participants of this node have not ended.
func (n *Coordinators) Live() int {
	n.mu.Lock()
	defer n.mu.Unlock()
	live := len(n.live)
	n.participants.each(func(p *participant.Participants) { live += p.Live() })
	return live
}

// beatMillis is how often coordinators look for lost answers, in milliseconds. On this node
// none is lost, but a wound may come before its coordinator can take it.
const tickMillis = 100

// Tick is to be called about every beatMillis, with the time in Unix milliseconds.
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

// Stir makes sagas send again to shards that have moved. It is to be called when there is a
// new directory.
func (n *Coordinators) Resend() {
	n.each(func(c *instance) {
		if c.ticks++; c.ticks > 1 { // one that has just begun waits for nothing yet
			c.enqueue(tickMsg{})
		}
	})
}

// Abandon unwinds the programs of all sagas, each of which has a goroutine. It is for the simulator, whose processes crash while
// the program goes on. Nothing may use n any more.
func (n *Coordinators) Abandon() { n.each(func(c *instance) { c.coordinator.Abandon() }) }

// each calls f with all sagas that have not ended, the oldest first.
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

// forget makes the node forget a saga that has ended.
func (c *instance) unregister() {
	c.n.mu.Lock()
	offers := c.unregisterLocked(c.coordinator.InDoubt())
	c.n.mu.Unlock()
	c.n.declineOffers(offers)
}

// giveUp ends a coordinator that has panicked maxCrashes times. Its participants decide among
// themselves.
func (n *Coordinators) dropFailed(c *instance) {
	n.mu.Lock()
	offers := c.unregisterLocked(true)
	n.mu.Unlock()
	n.declineOffers(offers)
}

// decline gives keys back that a saga was offered while it ran, and has not ended itself, so that others need not wait
// for a reminder.
func (n *Coordinators) declineOffers(offers []*engine.SagaResponse) {
	for _, a := range offers {
		n.HandleResponse(a)
	}
}

// declineEarly is decline for a saga that has its reply and has not ended. It may wait for a node that is away, and the keys must not.
func (c *instance) declineOffersEarly() {
	c.n.mu.Lock()
	offers := c.offers
	c.offers = nil
	c.n.mu.Unlock()
	for _, a := range offers {
		c.n.dismissOrphan(a)
	}
}

// drop makes the node forget the saga, and returns what is to be declined. With failed its participants are told to
// decide. The caller holds n.mu.
func (c *instance) unregisterLocked(inDoubt bool) (offers []*engine.SagaResponse) {
	n := c.n
	delete(n.live, c.id)
	offers, c.offers = c.offers, nil
	if !inDoubt {
		return offers
	}
	if n.inDoubt = append(n.inDoubt, c.id); len(n.inDoubt) > maxInDoubt {
		n.inDoubt[1] = max(n.inDoubt[0], n.inDoubt[1]) // see leftInDoubt
		n.inDoubt = n.inDoubt[1:]
	}
	return offers
}

// leftInDoubt tells whether the participants of a saga that has ended may have been left to decide. If the list of those is full,
// its first one stands for all that are as old. The caller holds n.mu.
func (n *Coordinators) leftInDoubt(id engine.SagaID) bool {
	return slices.Contains(n.inDoubt, id) || len(n.inDoubt) == maxInDoubt && id <= n.inDoubt[0]
}
