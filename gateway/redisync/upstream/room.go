package upstream

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/gateway/session"
)

// Files may be the backup of a full cluster, so their shards are placed by size, and nodes may use their overdraft for
// them. The data of a live source must stay below maxmemory, because its writes continue.

// placementTimeout limits the time for planning where the shards go, and for moving them there while they are empty.
const placementTimeout = 30 * time.Second

// errOutOfMemory ends a load whose data has turned out to be larger than its estimate.
var errOutOfMemory = fatalError{
	errors.New("the data does not fit within maxmemory; raise it or add nodes, and import again"),
}

// addSizes spreads the size of each shard over its slots, because shards can split before the data is loaded.
func addSizes(sizes *catalog.SlotSizes, slots *topology.Slots, byShard []int64) {
	for i, bytes := range byShard {
		first, count := slots.Range(i)
		for n := range count {
			sizes[first+n] += (bytes + int64(n)) / int64(count)
		}
	}
}

// checkRoom refuses data that cannot fit, wherever its shards are placed.
func (r *replacement) checkRoom(parts []*stagedData) error {
	cluster := r.job.Server.Membership.Cluster()
	if cluster == nil {
		return errors.New("this node has not joined its cluster yet")
	}
	for _, p := range parts {
		for slot, bytes := range &p.sizes {
			r.sizes[slot] += bytes
		}
	}
	ctx, cancel := context.WithTimeout(r.ctx, placementTimeout)
	defer cancel()
	err := cluster.CheckRestore(ctx, &r.sizes)
	if errors.As(err, new(*catalog.Shortage)) {
		return fatalError{fmt.Errorf("the data does not fit within maxmemory: %w", err)}
	}
	return err
}

// place moves the emptied shards to where the files fit. If that fails, they may still fit where they are.
func (r *replacement) place() {
	ctx, cancel := context.WithTimeout(r.ctx, placementTimeout)
	defer cancel()
	if err := r.job.Server.Membership.Cluster().PlaceForRestore(ctx, &r.sizes); err != nil {
		r.job.Log.Warn("cannot place the shards by their sizes; loading them where they are", "error", err)
	}
}

// hasRoom reports whether more keys may be loaded into the slots [first, first+count).
func (j *job) hasRoom(first, count int) bool {
	if j.upload != nil {
		return !j.Server.Admission.AnyOverdrawn()
	}
	return rangeHasHeadroom(j.Server, first, count)
}

// fullWarning returns a warning if a node has reached maxmemory, or "".
func fullWarning(srv *session.Server) string {
	if rangeHasHeadroom(srv, 0, topology.SlotCount) {
		return ""
	}
	return "WARNING: a node has reached maxmemory, so it will evict keys or refuse writes."
}
