package replication

import (
	"context"
	"errors"
	"fmt"

	"github.com/troupedb/troupe/actors/topology"
)

var errNotSealed = errors.New("this node has no usable replica of that version of the log")

// Seal stops acknowledging a version of a log, until the catalog ends the log or gives it another version. It returns
// the position up to which this node has stored the log, and the highest position that it knows to be committed. It
// first waits until the node has applied that version, so that it holds every shard that the catalog has listed it for.
//
// The link stays open. A primary that has asked for its own failover would otherwise drop the replica, and so cancel
// it.
func (mgr *Manager) Seal(
	ctx context.Context, log topology.IncarnationID, version uint64,
) (stored, committed uint64, err error) {
	var primary *topology.Member
	err = mgr.copies.awaitTopology(ctx, func(topo *topology.Topology) bool {
		primary = topo.ByIncarnation(log)
		return primary != nil && primary.LogVersion >= version || topo.IncarnationEnded(log)
	})
	if err != nil {
		return 0, 0, err
	}
	r := mgr.findLocal(log)
	if r == nil || primary == nil || primary.LogVersion != version {
		return 0, 0, errNotSealed
	}
	if stored, committed, err = r.seal(version, primary.Name); err != nil {
		return 0, 0, err
	}
	return stored, committed, r.syncReported()
}

// seal implements Manager.Seal for a replica of the named primary.
func (r *localReplica) seal(version uint64, primary string) (stored, committed uint64, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.failure.Load(); err != nil {
		// The leader promotes another replica. If there is none, the primary's disk is the best source of the data, and
		// the primary can return with it once this node has left the in-sync set.
		r.warnUnusable.Do(func() {
			r.mgr.opts.Logger.Error("cannot take over from a failed primary because the local replica is unusable; "+
				"if the failover stays delayed, restart this node", "primary", primary, "error", *err)
		})
		return 0, 0, fmt.Errorf("%w: %w", errNotSealed, *err)
	}
	if r.closed || !r.log.Seal(version) {
		return 0, 0, errNotSealed
	}
	return r.log.Stored(), r.log.Committed(), nil
}

// setVersion tells the replica its log's version. If that ends a seal, the replica acknowledges what it has received in
// the meantime. A restored replica has no link.
func (r *localReplica) setVersion(version uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.log.SetVersion(version) && r.link != nil && r.link.acknowledge() != nil {
		r.disconnect()
	}
}
