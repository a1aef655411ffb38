package upstreamstate

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/syncutil"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/peer"
)

const (
	// changeTimeout is how long the catalog and the nodes have to apply a change. It is longer than a leader election.
	changeTimeout = 15 * time.Second
	// maxQueryWait is how long a node waits for a version before it responds to a query with an earlier one.
	maxQueryWait = time.Second
	// retryDelay is the pause before a query is repeated.
	retryDelay = 20 * time.Millisecond
)

// topic is the peer topic on which a node waits for another to apply a version. The query holds that version and the
// response holds the applied one, both as varints.
const topic peer.Topic = 'U'

// ErrConflict means that another change of the record came first.
var ErrConflict = errors.New("the import or the standby has been changed concurrently")

var errTimeout = errors.New("some nodes are not responding; see `troupe cluster status`")

// Options holds the parts of a node that its Store uses.
type Options struct {
	Membership *control.Membership
	Peers      *peer.Network
	// DownPeersFencedIn returns how long it takes until the nodes that Peers has omitted have lost their leases.
	DownPeersFencedIn func() time.Duration
	// Changed puts a new record into effect on this node. Its calls do not overlap.
	Changed func(before, after Record)
}

// Store is a node's copy of the record. It is safe for concurrent use.
type Store struct {
	node    Options
	current atomic.Pointer[Record]
	applied atomic.Uint64 // the latest version for which Options.Changed has returned
	changes syncutil.Broadcast
}

// NewStore returns a Store with an empty record. It must be called before peer connections are opened.
func NewStore(o Options) *Store {
	s := &Store{node: o}
	s.current.Store(&Record{})
	o.Peers.Listen(topic, s.handleQuery)
	return s
}

// Load returns this node's copy of the record. It does not block.
func (s *Store) Load() Record { return *s.current.Load() }

// Apply puts the catalog's record into effect. Versions may be skipped or repeated, but calls must not overlap.
func (s *Store) Apply(e *catalog.Upstream) {
	before := s.Load()
	if e.GetVersion() == before.Version {
		return
	}
	after := decode(e)
	s.current.Store(&after)
	s.node.Changed(before, after)
	s.applied.Store(after.Version)
	s.changes.Notify()
}

// Swap replaces the record that has r's version with r, and returns the result, which has the next version. If it
// returns ErrConflict, nothing has changed, and Load returns a later version than r. After any other error, the outcome
// is unknown.
func (s *Store) Swap(ctx context.Context, r Record) (Record, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, changeTimeout, errTimeout)
	defer cancel()
	cluster := s.node.Membership.Cluster()
	if cluster == nil {
		return Record{}, control.ErrJoining
	}
	r.Version++
	advanced, err := cluster.AdvanceUpstream(ctx, r.encode())
	if err != nil {
		return Record{}, err
	}
	if err := s.await(ctx, r.Version); err != nil {
		return Record{}, err
	}
	if !advanced {
		return Record{}, ErrConflict
	}
	return r, s.awaitPeers(ctx, r.Version)
}

// Update calls change with the current record and commits the result with Swap. After a conflict, it calls change again
// with the newer record. If change fails, Update returns that error.
func (s *Store) Update(ctx context.Context, change func(Record) (Record, error)) error {
	for {
		r, err := change(s.Load())
		if err != nil {
			return err
		}
		if _, err = s.Swap(ctx, r); !errors.Is(err, ErrConflict) {
			return err
		}
	}
}

// await waits until this node has applied the given version or a later one.
func (s *Store) await(ctx context.Context, version uint64) error {
	return s.changes.Await(ctx, func() bool { return s.applied.Load() >= version })
}

// awaitPeers waits until every other node has applied the given version or a later one, or has lost its lease.
func (s *Store) awaitPeers(ctx context.Context, version uint64) error {
	lacksVersion := func(n topology.MemberNumber) bool {
		response, err := peer.QueryAndWait(ctx, s.node.Peers, n, topic, binary.AppendUvarint(nil, version))
		applied, _ := binary.Uvarint(response) // A malformed response counts as version 0.
		return err != nil || applied < version
	}
	for {
		delay := retryDelay
		if !slices.ContainsFunc(s.node.Peers.Peers(), lacksVersion) {
			delay = s.node.DownPeersFencedIn()
		}
		if delay == 0 {
			return nil
		}
		select {
		case <-time.After(delay):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// handleQuery implements peer.Listener.
func (s *Store) handleQuery(_ topology.MemberNumber, content []byte, respond func([]byte)) error {
	version, n := binary.Uvarint(content)
	if n <= 0 || respond == nil {
		return errors.New("malformed query for the state of an import")
	}
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), maxQueryWait)
		defer cancel()
		_ = s.await(ctx, version) // The response shows a timeout.
		respond(binary.AppendUvarint(nil, s.applied.Load()))
	}()
	return nil
}
