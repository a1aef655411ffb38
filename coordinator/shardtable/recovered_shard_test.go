package shardtable

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
)

// newStoredKeyspace returns a shard's data with two keys: one without a TTL and one that has since expired.
func newStoredKeyspace(f *fixture) *keyspace.Keyspace {
	var ks *keyspace.Keyspace
	f.onShard(func(e *engine.Engine) { ks = e.KS.NewReplacement(5) })
	ks.Advance(enginetest.StartTime)
	for name, expiry := range map[string]int64{"stays": 0, "ends": enginetest.StartTime + 1000} {
		var k keyspace.Key
		ks.Key(&k, 0, []byte(name))
		copy(ks.PutString(&k, 0, keyspace.Raw, 5, expiry), "value")
	}
	return ks
}

// A restarted node opens a shard with the data on its disk only if that data is current.
func TestOpenRecoveredShard(t *testing.T) {
	retained := topology.Origin{Kind: topology.OriginRetained}
	for _, c := range []struct {
		name   string
		onDisk topology.StoredShard
		now    topology.Assignment
		keys   int // -1 if the shard is on another node
	}{
		{"at the previous epoch", topology.StoredShard{Epoch: 4},
			topology.Assignment{Primary: 1, Epoch: 5, Origin: retained, SinceEpoch: 2}, 2},
		{"the disk missed some epochs", topology.StoredShard{Epoch: 2},
			topology.Assignment{Primary: 1, Epoch: 5, Origin: retained, SinceEpoch: 2}, 2},
		{"older than the current assignment", topology.StoredShard{Epoch: 1},
			topology.Assignment{Primary: 1, Epoch: 5, SinceEpoch: 5}, 0},
		{"imported by the move", topology.StoredShard{MoveID: 7},
			topology.Assignment{Primary: 1, Epoch: 5, Origin: retained, SinceEpoch: 4, SourceMoveID: 7}, 2},
		{"imported by another move", topology.StoredShard{MoveID: 6},
			topology.Assignment{Primary: 1, Epoch: 5, SinceEpoch: 5}, 0},
		{"moved away", topology.StoredShard{Epoch: 4}, topology.Assignment{Primary: 2, Epoch: 5, SinceEpoch: 5}, -1},
	} {
		t.Run(c.name, func(t *testing.T) {
			f := &topologyFixture{fixture: newFixture(t, nil)}
			onDisk := []RecoveredShard{{StoredShard: c.onDisk, Data: newStoredKeyspace(f.fixture)}}
			f.table.opts.RecoverShard = func(shard int) (k RecoveredShard) {
				if shard == 0 && len(onDisk) > 0 {
					k, onDisk = onDisk[0], nil
				}
				return k
			}
			f.topo = topology.Topology{
				Slots: topology.EvenSlots(1), Epoch: 2, ClusterID: "c", Self: 1,
				Members: []topology.Member{
					{Number: 1, IncarnationID: 1, Incarnation: 1}, {Number: 2, IncarnationID: 2, Incarnation: 1},
				},
			}
			f.applyNext(func(topo *topology.Topology) { topo.Assignments = []topology.Assignment{c.now} })
			f.expect(c.keys >= 0, 5, c.keys)
			f.assign(topology.Assignment{Primary: 1, Epoch: 7, SinceEpoch: 7}) // The shard was lost on another node.
			f.expect(true, 7, 0)
		})
	}
}

// A shard stays closed if it should resume with recovered data but that data is not on disk.
func TestShardStaysClosedWithoutRecoveredData(t *testing.T) {
	f := newTopologyFixture(t, remoteAssignment)
	// Set this on the shard's goroutine, which reads it.
	f.onShard(func(*engine.Engine) {
		f.table.opts.RecoverShard = func(int) RecoveredShard { return RecoveredShard{} }
	})
	f.assign(topology.Assignment{Primary: 1, Epoch: 7, SinceEpoch: 6,
		Origin: topology.Origin{Kind: topology.OriginRetained}})
	f.expect(false, 0, 0)
}

// A node that was removed from the cluster or failed over keeps its data.
func TestEndedIncarnationKeepsData(t *testing.T) {
	for name, end := range map[string]func(topo *topology.Topology){
		"removed":     func(topo *topology.Topology) { topo.Self = 0 },
		"failed over": func(topo *topology.Topology) { topo.Members[0].IncarnationID = 3 },
	} {
		f := newTopologyFixture(t, localAssignment)
		// Set this on the shard's goroutine, which reads it.
		f.onShard(func(*engine.Engine) {
			f.table.opts.RecoverShard = func(int) RecoveredShard { return RecoveredShard{} }
		})
		f.put()
		f.applyNext(func(topo *topology.Topology) {
			end(topo)
			topo.Assignments[0] = topology.Assignment{Primary: 2, Epoch: 6, SinceEpoch: 6}
		})
		f.onShard(func(e *engine.Engine) {
			if e.Closed() || e.KS.Len(0) != 1 {
				t.Errorf("%s: the node has lost its data", name)
			}
		})
		if primary := f.table.Get(0).RemotePrimary(); primary != 2 {
			t.Errorf("%s: commands are routed to node %d", name, primary)
		}
	}
}
