package shardtable

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

func TestNewShardHasEarlierSettings(t *testing.T) {
	f := newTopologyFixture(t, localAssignment)
	f.table.SetActiveExpiry(false)
	f.table.SyncPause(func() bool { return true })
	f.applyNext(func(topo *topology.Topology) {
		topo.Slots, topo.Assignments = topology.EvenSlots(2), []topology.Assignment{remoteAssignment, localAssignment}
	})
	f.table.Get(1).TestingCall(func(e *engine.Engine) {
		if e.Closed() || !e.KS.Paused || !e.KS.ActiveExpiryOff {
			t.Errorf("closed: %t, paused: %t, active expiry off: %t", e.Closed(), e.KS.Paused, e.KS.ActiveExpiryOff)
		}
	})
}
