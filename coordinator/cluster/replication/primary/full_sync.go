package primary

import (
	"errors"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

const (
	// busyTicks and fullTicks are the longest delays before a shard is offered again after ErrBusy and ErrFull. A new
	// topology ends the delay, and the end of another full sync always leads to one.
	busyTicks = 10
	fullTicks = 100
)

// ErrBusy is the result of a Send if either node is already running as many full syncs as it may.
var ErrBusy = errors.New("too many full syncs are running")

// task is the action on the replica's data that is running. There is at most one.
type task uint8

const (
	noTask task = iota
	opening
	inspecting
	sending
	removing
	freeing
)

// syncState is the part of a Machine that brings the replica's shards up to date.
type syncState struct {
	task task
	// mustInspect is set if held and missing are out of date, and mustRemove if the replica may have unselected shards.
	mustInspect, mustRemove bool
	// hasSent is set from a snapshot until the next Inspect, which also ends the replica's permission for it.
	hasSent bool
	// held lists the unconfirmed shards that the replica holds, and missing those that need a full sync.
	held    []topology.StoredShard
	missing []Shard
	// sent is the shard of the running Send.
	sent        Shard
	sendTicks   int // ticks until the next Send
	lacksMemory bool
}

// LacksMemory reports whether the replica has had no room for its shards since it last received one.
func (m *Machine) LacksMemory() bool { return m.lacksMemory }

// updateShards prepares the switch to the view v.
func (m *Machine) updateShards(v View) {
	m.mustRemove = m.mustRemove || !v.Selected.Covers(&m.view.Selected)
	m.held, m.mustInspect, m.sendTicks = nil, true, 0
	m.missing = slices.DeleteFunc(slices.Clone(m.missing), func(s Shard) bool { return !needsSnapshot(v, s) })
	if m.task == sending && m.sent.Wanted && !needsSnapshot(v, m.sent) {
		m.sent.Wanted = false
		m.emit(CancelSend{})
	}
	if len(v.Unconfirmed) == 0 && m.membership == listed && m.failure == nil {
		m.lacksMemory = false
	}
}

// needsSnapshot reports whether the replica should get a snapshot of the shard in its epoch, unless it holds that.
func needsSnapshot(v View, shard Shard) bool {
	return slices.ContainsFunc(v.Unconfirmed, func(s Shard) bool {
		return s.Number == shard.Number && s.Epoch == shard.Epoch && s.Wanted
	})
}

func (m *Machine) canSend() bool { return len(m.missing) > 0 && m.sendTicks == 0 }

// syncShards starts the next task, if there is one.
func (m *Machine) syncShards() {
	switch {
	case m.task != noTask || m.request == adding || m.request == sealing:
	case m.mustRemove:
		m.task, m.mustRemove, m.mustInspect, m.held = removing, false, true, nil
		m.emit(RemoveShards{})
	case m.canSend() && !m.hasSent:
		m.task, m.sent = sending, m.missing[0]
		m.emit(Send{m.missing})
	case m.hasSent, m.mustInspect && len(m.view.Unconfirmed) > 0:
		m.task, m.mustInspect, m.hasSent = inspecting, false, false
		m.emit(Inspect{m.view.Unconfirmed})
	}
}

// OnInspected receives the result of an Inspect: the shards that the replica holds in their epochs, and those that it
// lacks. A shard that is not open on the primary in its epoch is in neither list.
func (m *Machine) OnInspected(held, missing []Shard, err error) []Action {
	m.task, m.held, m.missing = noTask, nil, nil
	if err != nil {
		m.fail(err)
	}
	for _, s := range held {
		m.held = append(m.held, topology.StoredShard{Shard: s.Number, Epoch: s.Epoch})
	}
	for _, s := range missing {
		if needsSnapshot(m.view, s) {
			m.missing = append(m.missing, s)
		}
	}
	return m.advance()
}

// OnSent receives the result of a Send. A snapshot that was cancelled, or whose shard has closed, is not an error.
func (m *Machine) OnSent(err error) []Action {
	m.task = noTask
	switch {
	case err == nil:
		m.hasSent, m.lacksMemory = true, false
	case errors.Is(err, ErrBusy):
		m.sendTicks = busyTicks
	case errors.Is(err, ErrFull):
		m.sendTicks, m.lacksMemory = fullTicks, true
		if m.membership == asynchronous && m.view.HasStaleCopies && len(m.held) == 0 {
			// The stale copies may be what takes up the memory, and the replica frees them only once it is not listed.
			m.mustDrop = true
			m.fail(err)
		}
	default:
		m.fail(err)
	}
	return m.advance()
}

// OnRemoved reports the end of a RemoveShards or a Free.
func (m *Machine) OnRemoved() []Action {
	if m.task == freeing {
		m.disconnect(ErrFull)
	}
	m.task = noTask
	return m.advance()
}
