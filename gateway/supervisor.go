package gateway

import (
	"fmt"
	"strconv"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/session"
)

// The node is stopped when one gateway actor fails maxFailures times within failureWindow.
const (
	maxFailures   = 5
	failureWindow = time.Minute
)

// fencedDisconnectTicks is how many ticks a fenced node waits before disconnecting clients with uncommitted writes. The
// node is partitioned or its peers are down, so the outcome of those writes is unknown.
const fencedDisconnectTicks = int(2500 * time.Millisecond / TickInterval)

// Options configures the gateway actors.
type Options struct {
	System *system.System
	Server *session.Server
	Loops  eventloop.Options
	// Escalate is called when a loop keeps failing, possibly more than once. It must start a node shutdown and must not
	// block. The loop is still restarted, because the node needs it to hand off its shards.
	Escalate func(error)
}

// Supervisor controls the parent actor of a node's gateway actors.
type Supervisor struct {
	driver     eventloop.Driver
	root       *actor.RootContext
	pid        *actor.PID
	stopTicker func()
	stopped    chan struct{}
}

// Start creates the event loops and spawns a gateway actor for each of them.
func Start(o Options) (*Supervisor, error) {
	o.Loops.Supervised = true
	driver, err := eventloop.New(o.Loops, o.Server, func() int { return o.Server.Admission.Limits().KeepAlive })
	if err != nil {
		return nil, err
	}
	s := &Supervisor{driver: driver, root: o.System.Root, stopped: make(chan struct{})}
	started := make(chan struct{})
	parent := &supervisorActor{
		loops: driver.Runners(), server: o.Server, escalate: o.Escalate, started: started, stopped: s.stopped,
	}
	s.pid = s.root.SpawnPrefix(actor.PropsFromProducer(func() actor.Actor { return parent }), "gateways")
	// Wait for the children, because spawning reads the actor system's address, which changes when the node joins a
	// cluster.
	<-started
	s.stopTicker = startTicker(o.Server.Clock, s.root, s.pid)
	return s, nil
}

// Driver returns the driver that hands connections to the loops. Do not close it; call Stop instead.
func (s *Supervisor) Driver() eventloop.Driver { return s.driver }

// Stop stops the gateway actors, which flush pending replies, and waits until all sessions are closed.
func (s *Supervisor) Stop() {
	s.stopTicker()
	s.root.Stop(s.pid)
	<-s.stopped
}

// supervisorActor spawns the gateway actors, watches the lease for them, and decides what happens when one fails.
type supervisorActor struct {
	loops       []eventloop.Runner
	server      *session.Server
	escalate    func(error)
	stopping    bool
	fencedTicks int             // ticks since the lease expired; 0 while the node holds its lease
	started     chan<- struct{} // closed once all children have been spawned
	stopped     chan<- struct{} // closed once all children have stopped
}

// Receive implements actor.Actor.
func (s *supervisorActor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		for i, loop := range s.loops {
			child := &gatewayActor{loop: loop, server: s.server}
			ctx.SpawnPrefix(child.props(), "gateway-"+strconv.Itoa(i))
		}
		close(s.started)
	case *tick:
		m.received()
		s.disconnectIfFenced(ctx)
	case *actor.Stopping:
		s.stopping = true
	case *actor.Stopped:
		close(s.stopped)
	}
}

// disconnectIfFenced is called on every tick. While the node is fenced, it periodically tells its children to
// disconnect the clients whose replies are waiting for a commit. The children do not receive the ticks themselves,
// because every tick would wake their idle event loops.
func (s *supervisorActor) disconnectIfFenced(ctx actor.Context) {
	if !s.server.Lease.Fenced() {
		s.fencedTicks = 0
		return
	}
	if s.fencedTicks++; s.fencedTicks%fencedDisconnectTicks == 0 {
		for _, child := range ctx.Children() {
			ctx.Send(child, closeHeldConns{})
		}
	}
}

// HandleFailure implements actor.SupervisorStrategy. It restarts only the failed actor, because a recoverable
// failure does not affect the other loops.
func (s *supervisorActor) HandleFailure(
	sys *actor.ActorSystem, parent actor.Supervisor, child *actor.PID, history *actor.RestartStatistics, reason, _ any,
) {
	if s.stopping {
		return // the child has been told to stop, and a restart would revive it
	}
	if history.NumberOfFailures(failureWindow) == 0 {
		history.Reset() // keeps the history from growing without bound
	}
	history.Fail()
	parent.RestartChildren(child)
	if n := history.NumberOfFailures(failureWindow); n >= maxFailures {
		sys.Logger().Error("event loop keeps failing; shutting down the node", "actor", child.Id, "failures", n)
		s.escalate(fmt.Errorf("the node stopped because an event loop failed %d times within %.0f s (%v); "+
			"restart it, and report this bug with the stack traces in the log", n, failureWindow.Seconds(), reason))
	}
}
