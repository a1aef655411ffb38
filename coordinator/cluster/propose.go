package cluster

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/consensus"
	"github.com/troupedb/troupe/coordinator/cluster/failover"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

const (
	// proposeTimeout limits a single attempt. Slow syncs extend it up to maxCommitTimeout.
	proposeTimeout   = 2 * time.Second
	maxCommitTimeout = 15 * time.Second
	// prerequisiteWait is how long a join or a removal waits for a seal before it is refused with FailoverPending. Most
	// seals take two round trips, but a seal can outlast proposeTimeout.
	prerequisiteWait = 500 * time.Millisecond
)

var errStopped = errors.New("the node is stopping")

// errOutcomeForgotten means that a request was repeated too late for the catalog to know whether it has been applied.
var errOutcomeForgotten = fmt.Errorf("the catalog no longer knows the outcome (%w)", context.DeadlineExceeded)

// proposer submits entries to the catalog's leader. On the leader, it also validates entries that other nodes submit.
type proposer struct {
	opts    *Options
	self    *localNode
	tasks   *taskGroup
	store   *store
	net     *nodeNetwork
	raft    *raftGroup
	reports *reports
	sealer  *sealer

	lastUnreported atomic.Pointer[failover.Log] // the log that warnNoReport last warned about
	checkingPorts  sync.Map                     // the IDs of the members that handleUnreachable is checking
}

// propose implements Cluster.Propose.
func (p *proposer) propose(ctx context.Context, e *catalog.Entry) (catalog.Result, error) {
	identify := func(s *catalog.State) { s.Identify(e, rand.Uint64()) }
	p.store.read(identify)
	if len(e.Encode()) > catalog.MaxEntry {
		return catalog.Result{}, catalog.TooLarge
	}
	for timeout := p.raft.commitTimeout(); ; {
		changed, began := p.store.nextChange(), time.Now()
		r, err := p.proposeOnce(ctx, e, timeout)
		// The quorum may include a disk that is slower than this node's, so an attempt that times out doubles the
		// limit.
		timeout = min(max(timeout, 2*time.Since(began)), maxCommitTimeout)
		switch {
		case err != nil:
			if e.Identity != nil {
				e.Identity.Repeated = true
			}
		case r.Refused != catalog.Forgotten:
			return r, r.Err()
		case e.GetIdentity().GetRepeated():
			return catalog.Result{}, errOutcomeForgotten
		default: // The only attempt has had no effect, so the request can start again.
			err = r.Refused
			p.store.read(identify)
		}
		select {
		case <-ctx.Done():
			return r, fmt.Errorf("%w (%w)", err, context.Cause(ctx))
		case <-p.tasks.ctx.Done():
			return r, errStopped
		case <-changed: // There may be a new leader.
		case <-time.After(retryInterval):
		}
	}
}

func (p *proposer) proposeOnce(ctx context.Context, e *catalog.Entry, timeout time.Duration) (catalog.Result, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if p.raft.status().IsLeader {
		return p.proposeLocally(ctx, e)
	}
	addr := p.raft.leaderAddr()
	if addr == "" {
		return catalog.Result{}, catalog.ErrNoLeader
	}
	return p.proposeAt(ctx, addr, kindLeaderPropose, e)
}

func (p *proposer) proposeAt(
	ctx context.Context, addr string, kind transport.Kind, e *catalog.Entry,
) (catalog.Result, error) {
	b, err := p.net.transport.Request(ctx, addr, kind, e.Encode())
	if err != nil {
		return catalog.Result{}, err
	}
	return parseResult(b)
}

// proposeLocally proposes an entry on this node, which must be the leader. It passes a failover to failOver, which
// seals the primary's log first. If the entry has a prerequisite, such as a failover before a join, it proposes that
// first. An entry that the leader refuses, or that would change nothing, may never reach the log.
func (p *proposer) proposeLocally(ctx context.Context, e *catalog.Entry) (catalog.Result, error) {
	if catalog.NeedsSeal(e) {
		return p.failOver(ctx, e, false)
	}
	if r, found := p.store.outcome(e); found { // The checks below could refuse a request that has been applied.
		return r, nil
	}
	if refused, err := p.checkPassword(ctx, e.GetJoin()); err != nil || refused != catalog.Accepted {
		return catalog.Result{Refused: refused}, err
	}
	if refused := p.checkPersistence(e.GetJoin()); refused != catalog.Accepted {
		return catalog.Result{Refused: refused}, nil
	}
	switch short, err := p.reports.checkRoom(e); {
	case err != nil:
		return catalog.Result{}, err
	case short != nil:
		return catalog.Result{Refused: catalog.TargetFull, Shortage: short}, nil
	}
	if refused := p.screenDrop(ctx, e.GetReplicaDrop()); refused != catalog.Accepted {
		return catalog.Result{Refused: refused}, nil
	}
	prerequisite, screened := p.reports.screenProposal(e)
	if e.GetStop().GetConfirm() {
		prerequisite = p.currentOffsetsEntry(ctx)
	}
	if prerequisite != nil {
		refused, err := p.proposePrerequisite(ctx, prerequisite, e.GetRemove() != nil)
		if err != nil || refused != catalog.Accepted {
			return catalog.Result{Refused: refused}, err
		}
	}
	if screened.Refused != catalog.Accepted {
		return screened, nil
	}
	if _, unchanged := p.store.preview(e); unchanged {
		// The preview is valid only once this node has applied everything that is committed.
		if err := p.raft.runner().ReadIndex(ctx); err != nil {
			return catalog.Result{}, err
		}
		if r, unchanged := p.store.preview(e); unchanged {
			return r, nil
		}
	}
	return p.appendToLog(ctx, e)
}

// proposePrerequisite proposes the entry that must precede another, such as a join or a removal. It returns the reason,
// if any, why the other entry must not be proposed yet.
func (p *proposer) proposePrerequisite(ctx context.Context, e *catalog.Entry, removal bool) (catalog.Refusal, error) {
	var r catalog.Result
	var err error
	if catalog.NeedsSeal(e) {
		ctx, cancel := context.WithTimeoutCause(ctx, prerequisiteWait, catalog.FailoverPending)
		defer cancel()
		r, err = p.failOver(ctx, e, removal)
	} else {
		r, err = p.proposeLocally(ctx, e)
	}
	switch {
	case errors.Is(err, catalog.FailoverPending):
		return catalog.FailoverPending, nil
	case err != nil || r.Refused == catalog.Accepted || !removal: // The catalog itself refuses a premature join.
		return catalog.Accepted, err
	case r.Refused == catalog.IneligibleTarget:
		return catalog.ReplicaUnavailable, nil
	}
	// Removing the member now would restart its shards empty even though a replica exists.
	return catalog.FailoverPending, nil
}

// appendToLog proposes an entry to Raft, and returns the result of applying it.
func (p *proposer) appendToLog(ctx context.Context, e *catalog.Entry) (catalog.Result, error) {
	e.Request = rand.Uint64()
	wait := p.store.addWaiter(e.Request)
	defer p.store.removeWaiter(e.Request)
	if err := p.raft.runner().Propose(ctx, e.Encode()); err != nil {
		return catalog.Result{}, err
	}
	select {
	case r := <-wait:
		return r, nil
	default:
		return catalog.Result{}, consensus.ErrUnknown // The entry was applied as part of a snapshot.
	}
}

// checkPassword checks the password hash of a join entry, if there is one, and removes it once it is accepted. The
// catalog cannot do this when it applies the entry, because it treats the users as opaque text.
func (p *proposer) checkPassword(ctx context.Context, join *troupev1.CatalogJoin) (refused catalog.Refusal, err error) {
	if len(join.GetPasswordHash()) == 0 {
		return catalog.Accepted, nil
	}
	if err := p.raft.runner().ReadIndex(ctx); err != nil { // A new leader may not have applied the latest change yet.
		return catalog.Accepted, err
	}
	settings, returning := map[string]string{}, false
	p.store.read(func(s *catalog.State) {
		s.EachSetting(func(name, value string) { settings[name] = value })
		returning = s.ByRaftID(join.GetMember().GetRaftId()) != nil || s.ByRaftID(join.GetDiscardedRaftId()) != nil
	})
	setting := func(name string) string { return settings[name] }
	if refused = p.opts.CheckPassword(setting, string(join.GetPasswordHash()), returning); refused == catalog.Accepted {
		join.PasswordHash = nil
	}
	return refused, nil
}

// checkPersistence applies catalog.State.CheckPersistence to the current state.
func (p *proposer) checkPersistence(join *troupev1.CatalogJoin) (refused catalog.Refusal) {
	p.store.read(func(s *catalog.State) { refused = s.CheckPersistence(join) })
	return refused
}

var errNotOwnJoin = errors.New("a join request may carry only the sender's own join")

// isOwnJoin reports whether e is the sender's own join entry. A non-member may propose nothing else.
func isOwnJoin(from transport.From, e *catalog.Entry) bool {
	m := e.GetJoin().GetMember()
	return m != nil && string(m.GetId()) == from.ID && m.GetIncarnation() == from.Incarnation
}

// handleJoin receives a join entry from a node that may not know the leader, and forwards it. It validates the entry
// first, because the leader attributes a forwarded entry to the forwarding member.
func (p *proposer) handleJoin(ctx context.Context, from transport.From, payload []byte) ([]byte, error) {
	e, err := troupev1.DecodeCatalogEntry(payload)
	if err != nil {
		return nil, err
	}
	if !isOwnJoin(from, e) {
		return nil, errNotOwnJoin
	}
	if addr := p.raft.leaderAddr(); addr != "" && addr != from.Address {
		return p.net.transport.Request(ctx, addr, kindLeaderPropose, payload)
	}
	return p.handlePropose(ctx, from, payload)
}

// handlePropose receives a proposal that is addressed to the leader.
func (p *proposer) handlePropose(ctx context.Context, from transport.From, payload []byte) ([]byte, error) {
	if !p.raft.status().IsLeader {
		return troupev1.Encode(&troupev1.ProposalResult{NoLeader: true}), nil
	}
	e, err := troupev1.DecodeCatalogEntry(payload)
	if err != nil {
		return nil, err
	}
	switch e.GetChange().(type) {
	case *troupev1.CatalogEntry_Bootstrap, *troupev1.CatalogEntry_Lead, *troupev1.CatalogEntry_Down,
		*troupev1.CatalogEntry_Up, *troupev1.CatalogEntry_RaiseVersion, *troupev1.CatalogEntry_Rollback,
		*troupev1.CatalogEntry_DurableOffsets, *troupev1.CatalogEntry_Quarantine:
		return nil, errMalformed // Only the leader itself may propose these.
	case *troupev1.CatalogEntry_Failover:
		if f := e.GetFailover(); !f.GetEarly() || !f.GetBadDisk() || string(f.GetPrimary().GetId()) != from.ID {
			return nil, errMalformed // A node may ask only for its own failover.
		}
	}
	isMember := false
	p.store.read(func(s *catalog.State) { isMember = s.ByID(from.ID) != nil })
	switch {
	case isMember || isOwnJoin(from, e):
	case e.GetJoin() != nil:
		// A removed node forwarded the join. An error, unlike a refusal, lets the joiner try another node.
		return nil, errNotOwnJoin
	default:
		return encodeResult(catalog.Result{Refused: catalog.UnknownMember}), nil
	}
	if join := e.GetJoin(); join != nil {
		// This check comes first, because the next one may remove a member that has merely lost its --dir flag.
		if refused := p.checkPersistence(join); refused != catalog.Accepted {
			return encodeResult(catalog.Result{Refused: refused}), nil
		}
		if err := p.checkNameAvailable(ctx, join); errors.Is(err, catalog.NameTaken) {
			return encodeResult(catalog.Result{Refused: catalog.NameTaken}), nil
		} else if err != nil {
			return nil, err
		}
		// The leader usually has more recent key counts for the previous incarnation than the joining node does. They
		// are appended to the node's own, and later counts take precedence.
		join.At = p.opts.Clock.UnixMilli()
		p.reports.addKeyCounts(join)
	}
	r, err := p.proposeLocally(ctx, e)
	if err != nil {
		return nil, err
	}
	return encodeResult(r), nil
}
