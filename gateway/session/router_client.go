package session

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/router"
	"github.com/troupedb/troupe/gateway/router/replies"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// routerClient is a session as its router sees it. It implements router.Client.
type routerClient Session

func (c *routerClient) ClientID() uint64 { return c.ID }

func (c *routerClient) CurrentCommand() *command.Info { return c.last }

// MayReadReplica excludes clients that track keys, because only the primary sends invalidations.
func (c *routerClient) MayReadReplica() bool { return c.ReadOnly && c.Tracking == nil }

func (c *routerClient) Tracks() bool { return c.Tracking != nil }

// MayDelegate excludes calls with restrictions that another node could not enforce on a script.
func (c *routerClient) MayDelegate(call *saga.Call) bool {
	s := (*Session)(c)
	usesFullShard := s.input.settings.FullShards != nil && call.Admit != nil && call.Admit(command.DenyOOM) != ""
	return !s.writesForbidden() && !s.upstreamDown() && !usesFullShard && !s.lacksCoverage()
}

func (c *routerClient) StrictOrder() bool { return c.input.settings.StrictOrder }

func (c *routerClient) HasMoreInput() bool { return !c.input.drained }

func (c *routerClient) Block(call *saga.Call, timing *stats.Timing, rest []router.Withdrawn) {
	c.makeCurrent(call, timing, rest)
	(*Session)(c).submit(call, nil)
}

func (c *routerClient) ContinueWait(call *saga.Call, w *router.Wait, timing *stats.Timing, rest []router.Withdrawn) {
	c.makeCurrent(call, timing, rest)
	(*Session)(c).blockUnder(w.Topology, w.Start, call, w.Blocked)
	if w.Lost {
		w.Blocked.Retry()
	}
}

// makeCurrent makes a withdrawn call the command that the client is waiting for.
func (c *routerClient) makeCurrent(call *saga.Call, timing *stats.Timing, rest []router.Withdrawn) {
	c.last, c.timing, c.input.withdrawn = call.Cmd, timing, append(rest, c.input.withdrawn...)
	if len(c.input.withdrawn) > 0 {
		c.Conn.Redeliver()
	}
}

func (c *routerClient) ResumeWithdrawn(rest []router.Withdrawn) {
	c.input.withdrawn = append(rest, c.input.withdrawn...)
	c.Conn.Redeliver()
	c.Conn.Resume()
}

func (c *routerClient) PrepareCall(call *saga.Call, out *reply.Writer) {
	(*Session)(c).prepareCall(call, out)
}

func (c *routerClient) RecordReply(pending *replies.Pending, out []byte) {
	s := (*Session)(c)
	if s.current.unblock != notUnblocked && pending.Cmd.Flags&command.Blocking != 0 {
		s.current.unblock = notUnblocked
	}
	s.measureLateReply(pending.Cmd, pending.Timing, out)
	s.finishTiming(pending.Timing)
	if len(out) > 0 && out[0] == '-' {
		s.stats.CountErrors(pending.Cmd, out, 1)
	} else if isExec(pending.Cmd) {
		if n := s.countFailed(pending.Queued, out); n > 0 {
			s.stats.CountErrors(nil, out, n)
		}
	}
}

func (c *routerClient) Resumed() { (*Session)(c).endIteration() }

func (c *routerClient) Flushed() { (*Session)(c).enforceLimits() }
