package snapshot

import (
	"encoding/binary"
	"errors"
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/peer"
)

// topicSave is the peer topic for save-related requests. Each request is a single byte, one of the constants below.
const topicSave peer.Topic = 'S'

const (
	// requestChanges asks for the sum of a node's shard change counters. The response is a little-endian uint64.
	requestChanges = iota
	// requestSaveAfterFlush notifies a node that FLUSHALL has run. The node responds once its file no longer holds the
	// deleted keys.
	requestSaveAfterFlush
)

var errSaveRequest = errors.New("malformed save request")

// handleRequest handles a topicSave request from another node. It runs on an event loop.
func (sv *Saver) handleRequest(_ topology.MemberNumber, request []byte, respond func([]byte)) error {
	if respond == nil || len(request) != 1 {
		return errSaveRequest
	}
	switch request[0] {
	case requestChanges:
		respond(binary.LittleEndian.AppendUint64(nil, sv.localChanges()))
	case requestSaveAfterFlush:
		sv.wg.Go(func() {
			if sv.HasSavePoints() && (sv.runningSave() != nil || sv.file.Exists()) {
				sv.saveAfterFlush()
			}
			respond([]byte{requestSaveAfterFlush})
		})
	default:
		return errSaveRequest
	}
	return nil
}

// unavailableShards returns the number of shards that no node serves, as far as this node knows.
func (sv *Saver) unavailableShards() (n int) {
	topo := sv.node.Topology.Load()
	for _, a := range topo.Assignments {
		m := topo.Member(a.Primary)
		if m == nil || m.State == topology.Down || a.Primary != topo.Self && sv.node.Peers.Suspected(a.Primary) {
			n++
		}
	}
	return n
}

// queryPeers sends a request to all peers that are not suspected to be down, and returns those peers and their
// responses, in the same order. The response is nil for a peer that did not respond in time.
func (sv *Saver) queryPeers(request byte) (peers []topology.MemberNumber, responses [][]byte) {
	peers = slices.DeleteFunc(sv.node.Peers.Peers(), sv.node.Peers.Suspected)
	responses = make([][]byte, len(peers))
	var wg sync.WaitGroup
	for i, n := range peers {
		wg.Go(func() { responses[i], _ = peer.QueryAndWait(sv.ctx, sv.node.Peers, n, topicSave, []byte{request}) })
	}
	wg.Wait()
	return peers, responses
}

// OnFlushAll is called by saga.Env.OnFlushAll. With save points, Redis replaces its file before it replies to
// FLUSHALL, so that a crash cannot bring the keys back. In Troupe any node may have a file, and any node may be the
// first to start after a crash, so every node that has a file replaces it.
func (sv *Saver) OnFlushAll() (beforeReply func(done func())) {
	if !sv.HasSavePoints() && len(sv.node.Peers.Peers()) == 0 {
		return nil
	}
	return func(done func()) {
		sv.wg.Go(func() {
			defer done()
			var localSave sync.WaitGroup
			if sv.HasSavePoints() {
				localSave.Go(sv.saveAfterFlush)
			}
			sv.savePeersAfterFlush()
			localSave.Wait()
		})
	}
}

// savePeersAfterFlush asks the peers to replace their snapshot files, and logs each peer that does not confirm.
func (sv *Saver) savePeersAfterFlush() {
	peers, responses := sv.queryPeers(requestSaveAfterFlush)
	for i, response := range responses {
		if response == nil && sv.HasSavePoints() && sv.ctx.Err() == nil {
			sv.opts.Logger.Warn(
				"peer did not confirm its save after FLUSHALL; its snapshot file may still hold the deleted keys",
				"node", sv.node.Topology.Load().NameOf(peers[i]))
		}
	}
}

// saveAfterFlush interrupts the save in progress, whose snapshot may hold the deleted keys, and saves again. Failures
// are logged and reported as for any other save.
func (sv *Saver) saveAfterFlush() {
	startedBefore := sv.flushSavesStarted.Load()
	sv.flushMu.Lock()
	defer sv.flushMu.Unlock()
	// If the count has changed, another caller started a save after this FLUSHALL, so that save lacks the deleted keys.
	// It has also finished, because saves hold flushMu. A second save is then unnecessary.
	if sv.flushSavesStarted.CompareAndSwap(startedBefore, startedBefore+1) {
		sv.stopSaving()
		_ = sv.SaveAndWait(sv.ctx)
	}
}

// peerChanges returns the total change count of the peers that respond.
func (sv *Saver) peerChanges() (sum uint64) {
	_, responses := sv.queryPeers(requestChanges)
	for _, response := range responses {
		if len(response) == 8 {
			sum += binary.LittleEndian.Uint64(response)
		}
	}
	return sum
}

// localChanges returns the total change count of this node's shards, as of their last tick.
func (sv *Saver) localChanges() (n uint64) {
	for _, h := range sv.node.Shards.All() {
		if h.RemotePrimary() == 0 {
			n += h.Stats().ChangeCount.Load()
		}
	}
	return n
}
