package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/peer"
)

// topic is that of questions to sources. A question is a request and the name of a snapshot. An answer is a piece: one of the
// bytes below, and content.
const topic peer.Topic = 'X'

type request byte

const (
	reqSnapshot request = iota // begin to walk over your shards
	reqStream                  // the same, and keep your feed from the moment on
	reqCopy                    // 1 if the walks have passed all keys, else 0; then their next operations, see appendOps
	reqCutState                // the state at the moment besides the keys, see source.appendMoment
	reqFeed                    // the entries since the last time
	reqMore                    // the next piece of the last answer
	reqEnd
)

const (
	chunkLast = iota
	chunkMore
	chunkFailed // the content says why
)

// maxPiece is how many bytes a piece has at most.
const maxChunk = 1 << 20

var errMalformed = errors.New("malformed message about a snapshot")

// hear answers a question of another node. It is called on an event loop.
func (x *Service) handlePeerMessage(_ topology.MemberNumber, content []byte, respond func([]byte)) error {
	if respond == nil || len(content) != 1+nameLength {
		return errMalformed
	}
	req, name := request(content[0]), string(content[1:])
	if !x.spawn(func() { respond(x.handleRequest(req, name)) }) {
		respond(failureChunk(errClosed))
	}
	return nil
}

func failureChunk(err error) []byte { return append([]byte{chunkFailed}, err.Error()...) }

// answer returns the next piece for a question.
func (x *Service) handleRequest(req request, name string) []byte {
	if req == reqSnapshot || req == reqStream {
		if err := x.startSource(name, req == reqStream); err != nil {
			return failureChunk(err)
		}
		return []byte{chunkLast}
	}
	x.mu.Lock()
	s := x.sources[name]
	x.mu.Unlock()
	if s == nil {
		return failureChunk(errClosed)
	}
	return s.handleRequest(req)
}

// Sources are the parts that the nodes have in one snapshot, and in the change feeds that may follow it.
type Sources struct {
	x     *Service
	name  string
	topo  *topology.Topology // when they began
	nodes []topology.MemberNumber
}

// ask asks all sources at the same time, and returns their answers.
func (s *Sources) requestAll(ctx context.Context, req request) ([][]byte, error) {
	responses, errs := make([][]byte, len(s.nodes)), make([]error, len(s.nodes))
	var all sync.WaitGroup
	for i, node := range s.nodes {
		all.Go(func() {
			if responses[i], errs[i] = s.requestOne(ctx, node, req); errs[i] != nil && node != s.topo.Self {
				errs[i] = fmt.Errorf("a part is missing: %w (node %d)", errs[i], node)
			}
		})
	}
	all.Wait()
	return responses, cmp.Or(context.Cause(ctx), s.checkUnmoved(), cmp.Or(errs...))
}

func (s *Sources) requestOne(ctx context.Context, node topology.MemberNumber, req request) (response []byte, err error) {
	for ; ; req = reqMore {
		var chunk []byte
		if node == s.topo.Self {
			chunk = s.x.handleRequest(req, s.name)
		} else if chunk, err = peer.QueryAndWait(ctx, s.x.srv.PeerNet, node, topic, append([]byte{byte(req)}, s.name...)); err != nil {
			return nil, err
		}
		if len(chunk) == 0 {
			return nil, errMalformed
		}
		if chunk[0] == chunkFailed {
			return nil, errors.New(string(chunk[1:]))
		}
		if response = append(response, chunk[1:]...); chunk[0] == chunkLast {
			return response, nil
		}
	}
}

var errFenced = errors.New("this node has lost touch with the cluster")

// moved returns an error if a shard may have another owner by now. Its former owner need not know of that.
func (s *Sources) checkUnmoved() error {
	if s.x.srv.Fenced() {
		return errFenced
	}
	if now := s.x.srv.Env.Topology.Load(); now != s.topo {
		for i := range now.Assignments {
			if now.Assignments[i].Epoch != s.topo.Assignments[i].Epoch {
				return fmt.Errorf("shard %d has another owner", i)
			}
		}
	}
	return nil
}

// Nodes returns the number of nodes that take part.
func (s *Sources) Nodes() int { return len(s.nodes) }

// Feeds returns the entries that each node's change feed has gained since the last call, or since the moment. It fails
// if a shard has moved or a node does not answer.
func (s *Sources) Feeds(ctx context.Context) ([][]byte, error) { return s.requestAll(ctx, reqFeed) }

// Close ends the sources. A source that does not receive the request ends after sourceIdle.
func (s *Sources) Close() { s.x.spawn(func() { _, _ = s.requestAll(s.x.ctx, reqEnd) }) }
