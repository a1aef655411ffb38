package replication

import (
	"context"
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/replication/primary"
	"github.com/troupedb/troupe/coordinator/cluster/replication/replica"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/mirror"
)

// A primary asks its replica about anything other than the log with a troupev1.ReplicaRequest. Requests travel on the
// replication link, so they are ordered with respect to the log's frames.

// The kinds of requests.
const (
	requestPosition           = troupev1.ReplicaRequest_KIND_POSITION
	requestInventory          = troupev1.ReplicaRequest_KIND_INVENTORY
	requestCommittedInventory = troupev1.ReplicaRequest_KIND_COMMITTED_INVENTORY
	requestFullSync           = troupev1.ReplicaRequest_KIND_FULL_SYNC
	requestFree               = troupev1.ReplicaRequest_KIND_FREE
	requestAwaitTopology      = troupev1.ReplicaRequest_KIND_AWAIT_TOPOLOGY
	requestDiskTrouble        = troupev1.ReplicaRequest_KIND_DISK_TROUBLE
	requestRelease            = troupev1.ReplicaRequest_KIND_RELEASE
	requestCopies             = troupev1.ReplicaRequest_KIND_COPIES
)

// waitsForCommit reports whether a replica serves a request only after it has applied all earlier records. The other
// requests wait only for committed records, because the primary sends some of them when it cannot commit.
func waitsForCommit(kind troupev1.ReplicaRequest_Kind) bool {
	return kind == requestInventory
}

// request is like call, for a request that has only a kind.
func (l *replicaLink) request(
	ctx context.Context, kind troupev1.ReplicaRequest_Kind,
) (*troupev1.ReplicaResponse, error) {
	return l.call(ctx, &troupev1.ReplicaRequest{Kind: kind})
}

// call sends a request and waits for the response. The link fails if ctx is done first.
func (l *replicaLink) call(ctx context.Context, request *troupev1.ReplicaRequest) (*troupev1.ReplicaResponse, error) {
	l.requestMu.Lock()
	defer l.requestMu.Unlock()
	l.sendCommitIfNew()
	l.Enqueue(append([]byte{frameRequest}, request.Encode()...))
	if waitsForCommit(request.GetKind()) {
		l.setRequestWaiting(true)
		defer l.setRequestWaiting(false)
	}
	select {
	case b := <-l.responses:
		return troupev1.DecodeReplicaResponse(b)
	case <-ctx.Done():
		l.fail(context.Cause(ctx))
		return nil, context.Cause(ctx)
	case <-l.done:
		return nil, l.cause()
	}
}

// serve responds to a request from the primary. It runs on the applier. An error makes the replica unusable.
func (r *localReplica) serve(encoded []byte, link *inboundLink) error {
	request, err := troupev1.DecodeReplicaRequest(encoded)
	if err != nil {
		return err
	}
	response := &troupev1.ReplicaResponse{}
	switch request.GetKind() {
	case requestPosition:
		response.Position, response.Shards = r.stored(), r.presentShards()
	case requestInventory, requestCommittedInventory:
		if request.GetKind() == requestInventory {
			r.mirror.DiscardSnapshots() // The primary has abandoned any that it has not finished.
			r.mgr.incoming.release(link)
		}
		if r.syncShards() != nil {
			link.sock.Disconnect()
			return nil
		}
		response.Epochs = map[uint32]uint64{}
		for n, epoch := range r.mirror.Epochs() {
			response.Epochs[uint32(n)] = epoch
		}
	case requestFullSync:
		if request.GetFirstSlot() >= topology.SlotCount {
			return errFrame
		}
		headroom := r.mgr.opts.Memory.Headroom(int(request.GetFirstSlot()), request.GetMayOverdraw())
		response.Full = request.GetBytes() > max(headroom, 0)
		response.Busy = !response.Full && !r.admitFullSync(link, request, headroom)
		if !response.Full && request.GetBytes() > 0 {
			r.mgr.opts.Memory.Node.Reserve(int(request.GetFirstSlot()), request.GetBytes())
		}
	case requestAwaitTopology:
		link.awaitedEpoch.Store(max(request.GetTopologyEpoch(), 1))
		link.respondIfApplied(r.mgr.topologyEpoch())
		return nil
	case requestDiskTrouble:
		response.DiskTrouble = r.mgr.opts.Journal != nil && r.mgr.opts.Journal.Full()
	case requestRelease:
		r.releaseListed()
	case requestCopies:
		response.Position, response.Epochs = r.mgr.copiesOf(topology.IncarnationID(request.GetLog()))
	case requestFree:
		return primary.ErrFull
	default:
		return errFrame
	}
	link.respond(response.Encode())
	return nil
}

// admitFullSync reports whether the primary may send a snapshot over link.
func (r *localReplica) admitFullSync(link *inboundLink, request *troupev1.ReplicaRequest, headroom int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.link == link && !r.disconnectedFor(0) &&
		r.mgr.incoming.acquire(link, request.GetRepair(), request.GetBytes(), headroom)
}

// presentShards returns the shards of which the replica has any data, or may have once it has applied its queue. The
// caller must own the mirror.
func (r *localReplica) presentShards() (shards []uint32) {
	var present topology.ShardSet
	add := func(n int) {
		if n < topology.MaxShards {
			present.Add(n)
		}
	}
	for _, n := range slices.AppendSeq(r.mirror.Arriving(), maps.Keys(r.mirror.Epochs())) {
		add(n)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.log.Queued() {
		if e.Kind == replica.Records { // Applying the records reports any error in them.
			_ = changelog.Each(e.Data, func(record *changelog.Record) error {
				return record.Parts(func(p *changelog.Part) error {
					add(p.Shard)
					return nil
				})
			})
		} else if n, _, ok := mirror.CompletedSnapshot(e.Data); ok && e.Kind == replica.Frame {
			add(n)
		}
	}
	for n := range present.All() {
		shards = append(shards, uint32(n))
	}
	return shards
}

// awaitTopology waits until the replica's node has applied the topology with the given epoch. Until then, the replica
// may hold the only copy of shards that were switched over to its node, so it must not be reset or freed.
func (l *replicaLink) awaitTopology(ctx context.Context, epoch uint64) error {
	_, err := l.call(ctx, &troupev1.ReplicaRequest{Kind: requestAwaitTopology, TopologyEpoch: epoch})
	return err
}

// respondIfApplied responds to a waiting requestAwaitTopology if the node has applied the epoch that it names.
func (l *inboundLink) respondIfApplied(applied uint64) {
	awaited := l.awaitedEpoch.Load()
	if awaited != 0 && awaited <= applied && l.awaitedEpoch.CompareAndSwap(awaited, 0) {
		l.respond(nil)
	}
}
