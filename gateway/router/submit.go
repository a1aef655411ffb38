package router

import (
	"bytes"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/wire"
)

// Submit pauses the connection and runs a call outside the client's pipeline. The call must own its memory. When the
// reply is in call.Out or the call has blocked, done runs on the event loop, unless the connection has closed.
func (rt *Router) Submit(call *saga.Call, done func()) {
	rt.AssertUnlocked()
	call.Post = rt.poster.PostAlways
	rt.conn.Pause()
	(&submittedCall{rt: rt, call: call, done: done}).route()
}

// submittedCall is a call that has been passed to Submit. It implements peer.ReplyHandler.
type submittedCall struct {
	rt       *Router
	call     *saga.Call
	done     func()
	returned bool          // the call must not be delegated again
	delay    time.Duration // the latest backoff
}

// route delegates, parks or coordinates the call. A blocking call has had its chance of delegation in the pipeline.
func (s *submittedCall) route() {
	rt, call := s.rt, s.call
	topo, a := rt.env.Topology.Load(), access{path: unordered}
	if !s.returned && call.Block == nil && rt.loop.peers != nil && rt.mayDelegate(topo, call) && rt.env.LoopSafe(call) {
		a = rt.accessOfCall(topo, call)
	}
	switch {
	case rt.loop.awaitsRecoveryPoint(call.Cmd), rt.awaitsMessages(&a):
		s.routeAfter(minRetryDelay)
	case a.path != unordered:
		if !rt.sendAlone(topo, requestFor(call, &a), s) {
			s.coordinate()
		}
	case mayPark(call) && call.Block != nil:
		s.parkUntilHangup()
	case mayPark(call):
		rt.park(call, s.finish, s.coordinate)
	default:
		s.coordinate()
	}
}

// parkUntilHangup parks a blocking call. A client that hangs up may still read its reply, so the call then queues as a
// saga, ahead of any later push.
func (s *submittedCall) parkUntilHangup() {
	rt := s.rt
	completed := func() {
		rt.conn.OnHangup = nil
		s.finish()
	}
	coordinate := func() {
		if rt.conn.OnHangup = nil; !rt.poster.Closed() {
			s.coordinate()
		}
	}
	rt.conn.OnHangup = rt.park(s.call, completed, coordinate).cancel
}

// sendAlone sends a call that belongs to no wave to the primary of its slot, and reports whether it could.
func (rt *Router) sendAlone(topo *topology.Topology, r wire.Request, handler peer.ReplyHandler) bool {
	assigned := &topo.Assignments[topo.Shard(r.Slot)]
	r.Proto, r.Epoch = rt.conn.W.Proto, assigned.Epoch
	return rt.loop.peers.Call(assigned.Primary, &r, rt.conn, handler, 0)
}

func (s *submittedCall) routeAfter(delay time.Duration) {
	time.AfterFunc(delay, func() {
		s.rt.poster.PostIfOpen(func() {
			if s.call.Now = s.rt.loop.Now(); s.rt.loop.fenced {
				s.fail(admission.ErrFenced)
			} else {
				s.route()
			}
		})
	})
}

// coordinate passes the call to a coordinator actor. If possible, a blocking call is coordinated by the event loop
// instead, so that its first requests precede the loop's later commands.
func (s *submittedCall) coordinate() {
	var loop coordinator.Driver
	if s.call.Block != nil {
		loop = (*driver)(s.rt)
	}
	s.rt.loop.submit(loop, s.call, s.finish)
}

// finish may be called on any goroutine.
func (s *submittedCall) finish() { s.rt.poster.PostIfOpen(s.done) }

func (s *submittedCall) fail(reason reply.Error) {
	s.call.Out.Error(reason)
	s.finish()
}

// Replied implements peer.ReplyHandler.
func (s *submittedCall) Replied(_ uint64, out []byte) {
	w := s.call.Out
	w.Raw(out)
	switch {
	case bytes.HasPrefix(out, []byte("-")):
		w.Errs++
	case bytes.HasPrefix(out, []byte("*")) && bytes.Contains(out, []byte("\r\n-")): // A command of an EXEC has failed.
		for _, rest := reply.Parse(out); len(rest) > 0; rest = reply.SkipValue(rest) {
			if rest[0] == '-' {
				w.Errs++
			}
		}
	}
	s.finish()
}

// Refused implements peer.ReplyHandler.
func (s *submittedCall) Refused(uint64, []byte) {
	s.rt.node.Stats.ReturnedCalls.Add(1)
	s.returned = true
	s.routeAfter(0)
}

// Deferred implements peer.ReplyHandler.
func (s *submittedCall) Deferred(uint64, []byte) {
	s.delay = min(max(2*s.delay, minRetryDelay), maxRetryDelay)
	s.routeAfter(s.delay)
}

// Unknown implements peer.ReplyHandler. WATCH and reads run again as sagas, which wait for a failover.
func (s *submittedCall) Unknown(_ uint64, _ []byte, fence *peer.Fence) {
	switch r := requestFor(s.call, &access{}); {
	case s.call.Cmd.Name == saga.WatchName:
		s.Refused(0, nil)
	case !r.CannotWrite():
		s.rt.whenFenced(fence, func() { s.fail(errOutcomeUnknown) })
	case runsScript(s.call): // see startProbation
		s.fail(errNodeDown)
	default:
		s.call.Limits = engine.Probation
		s.Refused(0, nil)
	}
}
