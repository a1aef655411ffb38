package cluster

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/actors/transport"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/failover"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

const (
	// sealTimeout is the longest time for which failover.Leader waits for a replica.
	sealTimeout = failover.MaxWaitMillis * time.Millisecond
	// sealResponseTimeout exceeds the time that a seal can take, including the confirmation of the quorum. It expires
	// if the sealActor has been restarted.
	sealResponseTimeout = proposeTimeout + sealTimeout + time.Second
)

var (
	errNotMember  = errors.New("only a member may seal a log")
	errSealLost   = errors.New("the seal has not ended in time")
	errNoReplicas = errors.New("the node holds no replicas")
)

// sealer seals logs for the catalog's leader, and responds to the leader's seals on every node.
type sealer struct {
	opts  *Options
	self  *localNode
	tasks *taskGroup
	store *store
	net   *nodeNetwork
	raft  *raftGroup

	pid     *actor.PID  // the sealActor; nil until start
	handler SealHandler // see Cluster.HandleSeals
}

// SealHandler stops this node from acknowledging a primary's log until the log's version changes, and returns the
// positions up to which its replica is stored and committed. It first waits until the node has applied that version.
// It fails if the version is obsolete or the node has no replica of the log. Calls may overlap.
type SealHandler = func(
	ctx context.Context, log topology.IncarnationID, version uint64,
) (stored, committed uint64, err error)

// HandleSeals registers the handler for the leader's seals. It must be called before Run, which puts it into effect.
func (c *Cluster) HandleSeals(h SealHandler) { c.sealer.handler = h }

// The messages of a sealActor.
type (
	sealRequested struct {
		request  failover.Request
		response chan<- failover.Respond // must have room for the response
	}
	quorumChecked struct {
		attempt   failover.Attempt
		confirmed bool
	}
	replicaResponded struct {
		attempt failover.Attempt
		report  failover.Report
		failed  bool // only report.Replica is valid
	}
	timerExpired struct{ attempt failover.Attempt }
)

// start starts the sealActor. A restart forgets the seals in progress, which is as harmless as a change of leader.
func (s *sealer) start() {
	s.pid = s.opts.System.Root.Spawn(actor.PropsFromProducer(func() actor.Actor {
		return &sealActor{sealer: s, waiting: map[uint64]chan<- failover.Respond{}}
	}, system.AlwaysRestart()))
}

// stop stops the sealActor, if it has been started. It starts no tasks afterwards.
func (s *sealer) stop() error {
	if s.pid == nil {
		return nil
	}
	return s.opts.System.Root.StopFuture(s.pid).Wait()
}

// post sends a message to the sealActor, unless the node is stopping.
func (s *sealer) post(msg any) {
	if s.tasks.ctx.Err() == nil {
		s.opts.System.Root.Send(s.pid, msg)
	}
}

// seal seals a log and returns the reports, which may not suffice. It takes at most sealResponseTimeout.
func (s *sealer) seal(request failover.Request) (failover.Reports, error) {
	response := make(chan failover.Respond, 1)
	s.post(sealRequested{request, response})
	select {
	case r := <-response:
		return r.Reports, r.Err
	case <-time.After(sealResponseTimeout):
		return nil, errSealLost
	case <-s.tasks.ctx.Done():
		return nil, errStopped
	}
}

// sealActor feeds messages to a failover.Leader and carries out its actions. It never blocks: an action that waits
// runs as a task, whose result is another message.
type sealActor struct {
	*sealer
	machine     failover.Leader
	waiting     map[uint64]chan<- failover.Respond // by request ID
	lastRequest uint64
}

// Receive implements actor.Actor.
func (d *sealActor) Receive(ctx actor.Context) {
	var actions []failover.Action
	switch msg := ctx.Message().(type) {
	case sealRequested:
		d.lastRequest++
		msg.request.ID, d.waiting[d.lastRequest] = d.lastRequest, msg.response
		actions = d.machine.Seal(msg.request)
	case quorumChecked:
		actions = d.machine.OnQuorum(msg.attempt, msg.confirmed)
	case replicaResponded:
		if msg.failed {
			actions = d.machine.OnFailure(msg.attempt, msg.report.Replica)
		} else {
			actions = d.machine.OnReport(msg.attempt, msg.report)
		}
	case timerExpired:
		actions = d.machine.OnTimer(msg.attempt)
	}
	for _, action := range actions {
		switch a := action.(type) {
		case failover.ConfirmQuorum:
			d.tasks.start(func() { d.checkQuorum(a) })
		case failover.SendSeal:
			d.tasks.start(func() { d.sealReplica(a) })
		case failover.SetTimer:
			d.tasks.start(func() { d.runTimer(a) })
		case failover.Respond:
			d.waiting[a.Request] <- a
			delete(d.waiting, a.Request)
		}
	}
}

// checkQuorum carries out a ConfirmQuorum. It compares the terms, because confirmQuorum also succeeds on a follower.
func (s *sealer) checkQuorum(a failover.ConfirmQuorum) {
	before := s.raft.status()
	confirmed := before.IsLeader && s.raft.confirmQuorum(s.tasks.ctx) == nil && s.raft.status().Term == before.Term
	s.post(quorumChecked{a.Attempt, confirmed})
}

func (s *sealer) runTimer(a failover.SetTimer) {
	select {
	case <-s.tasks.ctx.Done():
	case <-time.After(time.Duration(a.Millis) * time.Millisecond):
		s.post(timerExpired{a.Attempt})
	}
}

// sealReplica carries out a SendSeal.
func (s *sealer) sealReplica(a failover.SendSeal) {
	report, err := &troupev1.Report{}, errReplicaEnded
	if replica := s.store.memberByIncarnation(a.To); replica != nil {
		request := &troupev1.Seal{Log: uint32(a.Attempt.Primary), Version: a.Attempt.Version}
		if report, err = s.requestReport(replica, request); err != nil && s.tasks.ctx.Err() == nil {
			s.opts.Logger.Debug("cannot seal replica", "replica", replica.Name, "log", a.Attempt.Primary, "error", err)
		}
	}
	s.post(replicaResponded{
		a.Attempt, failover.Report{Replica: a.To, Stored: report.GetStored(), Committed: report.GetCommitted()},
		err != nil,
	})
}

// requestReport sends a Seal to a replica, which may be on this node, and returns the response.
func (s *sealer) requestReport(replica *topology.Member, request *troupev1.Seal) (*troupev1.Report, error) {
	ctx, cancel := context.WithTimeout(s.tasks.ctx, sealTimeout)
	defer cancel()
	if replica.ID == s.self.id.ID {
		return s.sealLocally(ctx, request)
	}
	b, err := s.net.transport.Request(ctx, s.net.actorAddr(replica), kindSeal, troupev1.Encode(request))
	if err != nil {
		return nil, err
	}
	report := &troupev1.Report{}
	return report, troupev1.Decode(b, report)
}

// handleSeal responds to a Seal. It does not check that the sender leads the catalog, because this node may learn of a
// new leader late, and a seal by a former leader affects only availability.
func (s *sealer) handleSeal(ctx context.Context, from transport.From, payload []byte) ([]byte, error) {
	request := &troupev1.Seal{}
	if troupev1.Decode(payload, request) != nil || request.GetLog() > topology.MaxIncarnationID {
		return nil, errMalformed
	}
	isMember := false
	s.store.read(func(state *catalog.State) { isMember = state.ByID(from.ID) != nil })
	if !isMember {
		return nil, errNotMember
	}
	report, err := s.sealLocally(ctx, request)
	if err != nil {
		return nil, err
	}
	return troupev1.Encode(report), nil
}

func (s *sealer) sealLocally(ctx context.Context, request *troupev1.Seal) (*troupev1.Report, error) {
	if s.self.serving.Load() == nil || s.handler == nil {
		return nil, errNoReplicas
	}
	stored, committed, err := s.handler(ctx, topology.IncarnationID(request.GetLog()), request.GetVersion())
	if err != nil {
		return nil, fmt.Errorf("seal version %d of log %d: %w", request.GetVersion(), request.GetLog(), err)
	}
	return &troupev1.Report{Stored: stored, Committed: committed}, nil
}
