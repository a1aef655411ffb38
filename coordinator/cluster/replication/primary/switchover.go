package primary

import (
	"errors"

	"github.com/troupedb/troupe/actors/topology"
)

const (
	// maxSwitchovers limits the switchovers that wait for their turn. Each shard takes part in at most one.
	maxSwitchovers = topology.MaxShards
	// maxReturnTicks limits the delay before a failed switchback is repeated, which grows with each attempt.
	maxReturnTicks = 10
)

// ErrNoReplica is the result of a switchover to a replica that is not in sync.
var ErrNoReplica = errors.New("no in-sync replica is available")

// Switchover is a request to make the replica the primary of some shards.
type Switchover struct {
	// ID is chosen by the caller. It is 0 for a switchback, which the machine starts by itself.
	ID     uint64
	Shards []int
	// Temporary is set if the local node is restarting, and remains the shards' preferred primary.
	Temporary bool
}

// switchoverState is the part of a Machine that switches shards over to the replica, one request at a time.
type switchoverState struct {
	current        Switchover // valid while the request is sealing or switching
	waiting        []Switchover
	returnTicks    int // ticks until the next switchback
	returnAttempts int
}

// OnSwitchover receives a request, which ends with a Respond.
func (m *Machine) OnSwitchover(s Switchover) []Action {
	if len(m.waiting) == maxSwitchovers {
		return []Action{Respond{s, ErrNoReplica}}
	}
	m.waiting = append(m.waiting, s)
	return m.advance()
}

// startSwitchover begins the next requested switchover, or else a switchback. A Seal never overlaps an Inspect, because
// its request would wait behind that one, and so for the commits of the primary's other replicas.
func (m *Machine) startSwitchover() {
	switch {
	case m.request != noRequest || m.membership != listed || m.task == inspecting:
		return
	case len(m.waiting) > 0:
		m.current, m.waiting = m.waiting[0], m.waiting[1:]
	case len(m.view.Returning) > 0 && m.returnTicks == 0:
		m.current = Switchover{Shards: m.view.Returning}
	default:
		return
	}
	m.request = sealing
	m.emit(Seal{m.current})
}

// rejectSwitchovers ends the waiting requests unless the replica is listed.
func (m *Machine) rejectSwitchovers() {
	if m.Listed() {
		return
	}
	for _, s := range m.waiting {
		m.emit(Respond{s, ErrNoReplica})
	}
	m.waiting = nil
}

// OnSealed receives the result of a Seal.
func (m *Machine) OnSealed(err error) []Action {
	if err == nil {
		err = m.failure
	}
	if err != nil {
		m.endSwitchover(err)
	} else {
		m.request = switching
		m.emit(ProposeSwitchover{m.current})
	}
	return m.advance()
}

// OnSwitched receives the result of a ProposeSwitchover, and the catalog's epoch after it. After an error, the catalog
// has dropped the replica, so that the entry cannot take effect later.
func (m *Machine) OnSwitched(epoch uint64, err error) []Action {
	m.awaitedEpoch = max(m.awaitedEpoch, epoch)
	m.endSwitchover(err)
	if err != nil {
		m.disconnect(err)
		m.fail(err)
	}
	return m.advance()
}

func (m *Machine) endSwitchover(err error) {
	m.request = noRequest
	if err != nil {
		m.emit(Unseal{})
	}
	if m.current.ID == 0 {
		m.returnAttempts = countWhile(m.returnAttempts, err != nil)
		m.returnTicks = min(m.returnAttempts, maxReturnTicks)
	}
	m.emit(Respond{m.current, err})
}
