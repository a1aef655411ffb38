package replication

import (
	"context"

	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// A primary asks its replica about anything other than the log with a troupev1.ReplicaRequest. Requests travel on the
// replication link, so they are ordered with respect to the log's frames.

// The kinds of requests.
const (
	requestPosition           = troupev1.ReplicaRequest_KIND_POSITION
	requestInventory          = troupev1.ReplicaRequest_KIND_INVENTORY
	requestCommittedInventory = troupev1.ReplicaRequest_KIND_COMMITTED_INVENTORY
	requestHeadroom           = troupev1.ReplicaRequest_KIND_HEADROOM
	requestFree               = troupev1.ReplicaRequest_KIND_FREE
	requestTopologyEpoch      = troupev1.ReplicaRequest_KIND_TOPOLOGY_EPOCH
	requestDiskTrouble        = troupev1.ReplicaRequest_KIND_DISK_TROUBLE
	requestRelease            = troupev1.ReplicaRequest_KIND_RELEASE
)

// waitsForCommit reports whether a replica serves a request only after it has applied all earlier records. The other
// requests wait only for committed records, because the primary sends some of them when it cannot commit.
func waitsForCommit(kind troupev1.ReplicaRequest_Kind) bool {
	return kind == requestInventory
}

// request sends a request and waits for the response. The link fails if ctx is done first, or if a synchronous replica
// becomes unresponsive.
func (l *replicaLink) request(
	ctx context.Context, kind troupev1.ReplicaRequest_Kind,
) (*troupev1.ReplicaResponse, error) {
	l.requestMu.Lock()
	defer l.requestMu.Unlock()
	l.sendCommitIfNew()
	l.Enqueue(append([]byte{frameRequest}, (&troupev1.ReplicaRequest{Kind: kind}).Encode()...))
	if waitsForCommit(kind) {
		l.setRequestWaiting(true)
		defer l.setRequestWaiting(false)
	}
	select {
	case b := <-l.responses:
		return troupev1.DecodeReplicaResponse(b)
	case <-ctx.Done():
		l.fail(context.Cause(ctx))
		return nil, context.Cause(ctx)
	case <-l.unresponsive:
		l.fail(errUnresponsive)
		return nil, errUnresponsive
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
		response.Position = r.stored()
	case requestInventory, requestCommittedInventory:
		r.mirror.DiscardSnapshots() // The primary has abandoned any that it has not finished.
		if r.syncShards() != nil {
			link.sock.Disconnect()
			return nil
		}
		response.Epochs = map[uint32]uint64{}
		for n, epoch := range r.mirror.Epochs() {
			response.Epochs[uint32(n)] = epoch
		}
		for _, n := range r.mirror.Arriving() {
			response.Importing = append(response.Importing, uint32(n))
		}
	case requestHeadroom:
		response.HeadroomBytes = r.mgr.opts.Memory.Headroom()
	case requestTopologyEpoch:
		response.TopologyEpoch = r.mgr.topologyEpoch()
	case requestDiskTrouble:
		response.DiskTrouble = r.mgr.opts.Journal != nil && r.mgr.opts.Journal.Full()
	case requestRelease:
		r.releaseListed()
	case requestFree:
		return errFull
	default:
		return errFrame
	}
	link.respond(response.Encode())
	return nil
}

// shardInventory describes what a replica holds: the epoch of each complete shard, and the shards that are still being
// imported.
type shardInventory struct {
	epochs    map[int]uint64
	importing map[int]bool
}

// inventory returns what the replica holds. kind is requestInventory or requestCommittedInventory.
func (l *replicaLink) inventory(ctx context.Context, kind troupev1.ReplicaRequest_Kind) (shardInventory, error) {
	response, err := l.request(ctx, kind)
	inventory := shardInventory{map[int]uint64{}, map[int]bool{}}
	for n, epoch := range response.GetEpochs() {
		inventory.epochs[int(n)] = epoch
	}
	for _, n := range response.GetImporting() {
		inventory.importing[int(n)] = true
	}
	return inventory, err
}
