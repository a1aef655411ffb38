package participant

import (
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// Eras is how a coordinators' process counts time. Its methods may be called from any goroutine.
type Eras struct {
	current atomic.Uint32
	ending  [2]atomic.Int64 // sagas by the parity of the era in which they began to end

	hasHolds atomic.Bool // there are debts
	mu       sync.Mutex
	holds    map[eraHold]int // how many sagas have each
}

// debt is an order to keep an outcome of an era, which a process has not answered yet.
type eraHold struct {
	to  topology.IncarnationID
	era uint32
}

// Owe notes that a process is out of reach and must not forget the outcome of a saga of this era. Eras go on for all other
// processes, so that these need not remember more and more. Pay must follow, once it has heard so.
func (e *Eras) Hold(to topology.IncarnationID, era uint32) { e.adjustHold(eraHold{to, era}, 1) }

// Pay ends what Owe has begun.
func (e *Eras) Release(to topology.IncarnationID, era uint32) { e.adjustHold(eraHold{to, era}, -1) }

func (e *Eras) adjustHold(d eraHold, delta int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.holds == nil {
		e.holds = map[eraHold]int{}
	}
	if e.holds[d] += delta; e.holds[d] == 0 {
		delete(e.holds, d)
	}
	e.hasHolds.Store(len(e.holds) > 0)
}

// Early tells whether an order of this era must not go to a process yet, as it would make that forget too much.
func (e *Eras) MustWithhold(to topology.IncarnationID, era uint32) bool {
	if !e.hasHolds.Load() {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for d := range e.holds { // the order has no effect
		if d.to == to && d.era+1 < era {
			return true
		}
	}
	return false
}

// Now returns the era.
func (e *Eras) Current() uint32 { return e.current.Load() }

// Enter notes that a saga begins to end, and returns the era in which it does.
func (e *Eras) Enter() uint32 {
	for {
		now := e.current.Load()
		e.ending[now&1].Add(1)
		if e.current.Load() == now {
			return now
		}
		e.ending[now&1].Add(-1)
	}
}

// Leave notes that a saga has ended everywhere which Enter has told that era.
func (e *Eras) Leave(era uint32) { e.ending[era&1].Add(-1) }

// Tick begins the next era, if nothing is left of the one before this.
func (e *Eras) Tick() {
	if now := e.current.Load(); e.ending[(now+1)&1].Load() == 0 {
		e.current.Store(now + 1)
	}
}

// era is what participants know of the eras of one process.
type eraState struct {
	current uint32
	ended   []*participant // that are remembered, about in the order of their eras
}

// late tells whether an order is older than what is still remembered.
func (e *eraState) isStale(o *engine.SagaRequest) bool { return o.Era+1 < e.current }

// hear takes the era of an order, and forgets what ended two before.
func (e *eraState) advance(s *stripe, now uint32) {
	if now <= e.current {
		return
	}
	e.current = now
	n := 0
	for n < len(e.ended) && e.ended[n].era+1 < now {
		p := e.ended[n]
		if p.listed = false; !p.pinned {
			s.forget(p)
		}
		e.ended[n] = nil
		n++
	}
	e.ended = e.ended[n:]
}

// list adds a participant that has ended to those that are to be forgotten.
func (e *eraState) addEnded(p *participant) {
	if !p.listed {
		p.listed = true
		e.ended = append(e.ended, p)
	}
}

var participantPool = sync.Pool{New: func() any { return &participant{} }}

func newParticipant(o *engine.SagaRequest) *participant {
	p := participantPool.Get().(*participant)
	p.saga, p.attempt, p.lastContact = o.Saga, o.Attempt, o.Now
	return p
}

// keptReplies bounds the memory for replies, and that for locks, that a participant keeps for the next saga.
const maxPooledBytes = 16 << 10

// retire gives back the memory of a participant that has been forgotten, unless its era or its shards still name it.
func (p *participant) recycle() {
	if max(cap(p.response.Out), cap(p.locks)) > maxPooledBytes || p.listed || p.ending.Load() {
		return
	}
	*p = participant{
		response: engine.SagaResponse{Out: p.response.Out[:0], Ends: p.response.Ends[:0]}, branches: p.branches[:0],
		round: round{offsets: p.offsets[:0]}, vote: vote{undecided: p.undecided[:0]}, logState: logState{locks: p.locks[:0]},
	}
	participantPool.Put(p)
}
