package consensus

import (
	"fmt"
	"math"

	pb "go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/troupedb/troupe/coordinator/cluster/consensus/wal"
)

// Bootstrap returns the initial state of a new single-node group, starting at index 1 and term 1. See BootstrapAt.
func Bootstrap(id uint64, initial []byte) (wal.State, wal.Update, error) {
	return BootstrapAt(id, 1, 1, initial)
}

// BootstrapAt returns the initial state of a single-node group, and the update that must be saved before the node
// starts. initial is the state machine's snapshot. No log contains an entry at the snapshot's index, so joining nodes
// are always sent a snapshot, and learn the configuration from it.
func BootstrapAt(id, index, term uint64, initial []byte) (wal.State, wal.Update, error) {
	if len(initial) > MaxSnapshot {
		return wal.State{}, wal.Update{}, fmt.Errorf("%w: initial state of %d bytes", ErrTooLarge, len(initial))
	}
	conf, err := proto.Marshal(&pb.ConfState{Voters: []uint64{id}})
	s := wal.State{
		HardState: wal.HardState{Term: term, Commit: index},
		Snapshot:  wal.Snapshot{Index: index, Term: term, Conf: conf, Data: initial},
	}
	return s, wal.Update{Snapshot: &s.Snapshot, Reset: true, HardState: s.HardState, Sync: true}, err
}

// Salvage applies the log entries that are not known to be committed, because the lost quorum may have committed them.
// It returns an index and a term greater than any that this node has seen. The node must not be used afterwards.
func (n *RaftMember) Salvage() (index, term uint64, err error) {
	last, err := n.store.LastIndex()
	if err != nil {
		return 0, 0, fmt.Errorf("consensus: %w", err)
	}
	if last > n.applied {
		unapplied, err := n.store.Entries(n.applied+1, last+1, math.MaxUint64)
		if err != nil {
			return 0, 0, fmt.Errorf("consensus: %w", err)
		}
		for _, e := range unapplied {
			if e.GetType() == pb.EntryNormal && len(e.GetData()) > 0 {
				n.cfg.Machine.Apply(e.GetIndex(), e.GetData())
			}
		}
	}
	return last + 1, n.term + 1, nil
}
