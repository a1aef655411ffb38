package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/peer"
)

// topic is the peer topic for requests to a node's snapshot source. A request is a request byte followed by the
// snapshot's name. A response is sent in chunks, each starting with one of the chunk kinds below.
const topic peer.Topic = 'X'

type request byte

const (
	reqSnapshot request = iota // start scanning the node's shards
	reqStream                  // start scanning, and also start the change feed at the cut
	// reqCopy returns a byte that is 1 if all scans have visited every key, followed by the scans' next operations; see
	// appendOps.
	reqCopy
	reqCutState // returns the change counters and function libraries at the cut; see source.appendCutState
	reqFeed     // returns the feed entries since the previous request
	reqMore     // returns the next chunk of the previous response
	reqEnd
)

const (
	chunkLast = iota
	chunkMore
	chunkFailed // the content is the error message
)

// maxChunk is the maximum size of a chunk in bytes.
const maxChunk = 1 << 20

var errMalformed = errors.New("malformed snapshot message")

// handlePeerMessage handles a request from another node. It is called on an event loop.
func (svc *Service) handlePeerMessage(_ topology.MemberNumber, content []byte, respond func([]byte)) error {
	if respond == nil || len(content) != 1+nameLength {
		return errMalformed
	}
	req, name := request(content[0]), string(content[1:])
	if !svc.spawn(func() { respond(svc.handleRequest(req, name)) }) {
		respond(failureChunk(errClosed))
	}
	return nil
}

func failureChunk(err error) []byte { return append([]byte{chunkFailed}, err.Error()...) }

// handleRequest executes a request and returns the next chunk of its response.
func (svc *Service) handleRequest(req request, name string) []byte {
	if req == reqSnapshot || req == reqStream {
		if err := svc.startSource(name, req == reqStream); err != nil {
			return failureChunk(err)
		}
		return []byte{chunkLast}
	}
	svc.mu.Lock()
	s := svc.sources[name]
	svc.mu.Unlock()
	if s == nil {
		return failureChunk(errClosed)
	}
	return s.handleRequest(req)
}

// Sources controls the sources of one snapshot, one per participating node. It also reads the change feeds that may
// follow the snapshot.
type Sources struct {
	svc   *Service
	name  string
	topo  *topology.Topology // the topology when the snapshot started
	nodes []topology.MemberNumber
}

// requestAll sends a request to all sources concurrently and returns their responses.
func (s *Sources) requestAll(ctx context.Context, req request) ([][]byte, error) {
	responses, errs := make([][]byte, len(s.nodes)), make([]error, len(s.nodes))
	var wg sync.WaitGroup
	for i, node := range s.nodes {
		wg.Go(func() {
			if responses[i], errs[i] = s.requestOne(ctx, node, req); errs[i] != nil && node != s.topo.Self {
				errs[i] = fmt.Errorf("cannot read part of the snapshot from %s: %w", s.topo.NameOf(node), errs[i])
			}
		})
	}
	wg.Wait()
	return responses, cmp.Or(context.Cause(ctx), s.checkUnmoved(ctx), cmp.Or(errs...))
}

func (s *Sources) requestOne(
	ctx context.Context, node topology.MemberNumber, req request,
) (response []byte, err error) {
	for ; ; req = reqMore {
		var chunk []byte
		if node == s.topo.Self {
			chunk = s.svc.handleRequest(req, s.name)
		} else if chunk, err = peer.QueryAndWait(ctx, s.svc.node.Peers, node, topic,
			append([]byte{byte(req)}, s.name...)); err != nil {
			return nil, err
		}
		if len(chunk) == 0 {
			return nil, errMalformed
		}
		if chunk[0] == chunkFailed {
			return nil, errors.New(string(chunk[1:]))
		}
		if response == nil && chunk[0] == chunkLast {
			return chunk[1:], nil
		}
		if response = append(response, chunk[1:]...); chunk[0] == chunkLast {
			return response, nil
		}
	}
}

var (
	errSplit       = errors.New("a shard was split")
	errFenced      = errors.New("this node has lost quorum")
	errUnconfirmed = errors.New("this node cannot reach its replicas, and may have been failed over")
)

// confirmTimeout limits the wait for replicas without a read lease. It is long enough to drop one that has failed.
const confirmTimeout = 5 * time.Second

// checkUnmoved returns an error if any shard's slots or primary may have changed. The check is needed because a former
// primary may not know about the change.
func (s *Sources) checkUnmoved(ctx context.Context) error {
	if s.svc.node.Lease.Fenced() {
		return errFenced
	}
	ctx, cancel := context.WithTimeoutCause(ctx, confirmTimeout, errUnconfirmed)
	defer cancel()
	if err := s.svc.node.Log.AwaitConfirmation(ctx); err != nil {
		return err
	}
	if current := s.svc.node.Topology.Load(); current != s.topo {
		if !current.SameRanges(s.topo.Slots) {
			return errSplit
		}
		for i := range current.Assignments {
			if current.Assignments[i].Epoch != s.topo.Assignments[i].Epoch {
				return fmt.Errorf("shard %d has a new primary", i)
			}
		}
	}
	return nil
}

// Nodes returns the number of participating nodes.
func (s *Sources) Nodes() int { return len(s.nodes) }

// Shards returns the number of shards at the cut.
func (s *Sources) Shards() int { return s.topo.Shards() }

// Feeds returns each node's new change feed entries since the last call, or since the cut on the first call. It fails
// if a shard has moved or split, or if a node does not respond.
func (s *Sources) Feeds(ctx context.Context) ([][]byte, error) { return s.requestAll(ctx, reqFeed) }

// Close closes the sources. A source that does not receive the request closes itself after sourceIdleTimeout.
func (s *Sources) Close() { s.svc.spawn(func() { _, _ = s.requestAll(s.svc.ctx, reqEnd) }) }
