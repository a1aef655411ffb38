package participant

import (
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// Eras is a coordinator node's logical clock. It tells participants when they may forget the outcomes of that node's
// sagas. An era is one step of the clock. Each committing saga is counted in an era, and participants forget outcomes
// that are two eras old. Eras is safe for concurrent use.
type Eras struct {
	current    atomic.Uint32
	committing [2]atomic.Int64 // committing sagas, indexed by the parity of their era

	hasHolds atomic.Bool // true if holds is not empty
	mu       sync.Mutex
	holds    map[eraHold]int // the number of sagas that have placed each hold
}

// eraHold keeps an incarnation from forgetting the outcomes of one era. It is needed until the incarnation has
// acknowledged the request to retain an outcome.
type eraHold struct {
	to  topology.IncarnationID
	era uint32
}

// Hold records that an incarnation is unreachable and must not forget the outcome of a saga from the given era. Eras
// keep advancing for all other incarnations, so that their memory use stays bounded. Release must be called once the
// incarnation has acknowledged.
func (e *Eras) Hold(to topology.IncarnationID, era uint32) { e.adjustHold(eraHold{to, era}, 1) }

// Release undoes one call of Hold.
func (e *Eras) Release(to topology.IncarnationID, era uint32) { e.adjustHold(eraHold{to, era}, -1) }

func (e *Eras) adjustHold(hold eraHold, delta int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.holds == nil {
		e.holds = map[eraHold]int{}
	}
	if e.holds[hold] += delta; e.holds[hold] == 0 {
		delete(e.holds, hold)
	}
	e.hasHolds.Store(len(e.holds) > 0)
}

// MustWithhold reports whether a request from the given era must not be sent to an incarnation yet, because it would
// make that incarnation forget an outcome that is on hold.
func (e *Eras) MustWithhold(to topology.IncarnationID, era uint32) bool {
	if !e.hasHolds.Load() {
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	for hold := range e.holds {
		if hold.to == to && hold.era+1 < era {
			return true
		}
	}
	return false
}

// Current returns the current era.
func (e *Eras) Current() uint32 { return e.current.Load() }

// Enter records that a saga starts to commit, and returns the era that it belongs to.
func (e *Eras) Enter() uint32 {
	for {
		era := e.current.Load()
		e.committing[era&1].Add(1)
		if e.current.Load() == era {
			return era
		}
		e.committing[era&1].Add(-1)
	}
}

// Leave records that a saga has finished on all nodes. The argument is the era that Enter returned.
func (e *Eras) Leave(era uint32) { e.committing[era&1].Add(-1) }

// Tick starts the next era if no saga of the previous era is left.
func (e *Eras) Tick() {
	if era := e.current.Load(); e.committing[(era+1)&1].Load() == 0 {
		e.current.Store(era + 1)
	}
}

// eraState is what participants know about the eras of one coordinator incarnation.
type eraState struct {
	current uint32
	ended   []*participant // ended participants that are still remembered, roughly ordered by era
}

// isStale reports whether a request is older than the outcomes that are still remembered.
func (e *eraState) isStale(req *engine.SagaRequest) bool { return req.Era+1 < e.current }

// advance moves to the given era and forgets the participants that ended at least two eras earlier.
func (e *eraState) advance(s *stripe, era uint32) {
	if era <= e.current {
		return
	}
	e.current = era
	n := 0
	for n < len(e.ended) && e.ended[n].era+1 < era {
		p := e.ended[n]
		if p.listed = false; !p.pinned {
			s.forget(p)
		}
		e.ended[n] = nil
		n++
	}
	e.ended = e.ended[n:]
}

// addEnded queues an ended participant to be forgotten with its era.
func (e *eraState) addEnded(p *participant) {
	if !p.listed {
		p.listed = true
		e.ended = append(e.ended, p)
	}
}

var participantPool = sync.Pool{New: func() any { return &participant{} }}

func newParticipant(req *engine.SagaRequest) *participant {
	p := participantPool.Get().(*participant)
	p.saga, p.attempt, p.lastContact = req.Saga, req.Attempt, req.Now
	return p
}

// maxPooledBytes limits the reply buffer and the lock buffer of a pooled participant.
const maxPooledBytes = 16 << 10

// recycle pools a forgotten participant, unless its era or its shards still refer to it.
func (p *participant) recycle() {
	if max(cap(p.response.Out), cap(p.locks)) > maxPooledBytes || p.listed || p.ending.Load() {
		return
	}
	*p = participant{
		response: engine.SagaResponse{Out: p.response.Out[:0], Ends: p.response.Ends[:0]}, branches: p.branches[:0],
		round: round{offsets: p.offsets[:0]}, vote: vote{undecided: p.undecided[:0]},
		logState: logState{locks: p.locks[:0]},
	}
	participantPool.Put(p)
}
