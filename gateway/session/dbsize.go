package session

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// dbSizer serves DBSIZE for all clients of an event loop when the shards are spread over several nodes. In each round
// it polls every node for its tally of keys. If two consecutive rounds return the same tallies, then all nodes held
// those values simultaneously at some point after the command arrived, so their sum is a consistent result. The first
// of the two rounds may have been run for earlier clients. If the tallies keep changing, a saga counts the keys
// instead.
type dbSizer struct {
	w         *worker
	queued    []dbSizeRequest // requests waiting for a new round to start
	current   []dbSizeRequest // requests served by the round in progress
	rounds    int             // rounds run so far for the current requests
	remaining int             // responses still outstanding

	prevTallies, tallies []nodeTally // results of the previous and the current round
}

// dbSizeRequest is a pending DBSIZE command.
type dbSizeRequest struct {
	f      *inflight
	ticket uint64
	db     int
}

// nodeTally is a node's response. epoch is the epoch of the node's topology, or 0 if the node could not provide a
// tally.
type nodeTally struct {
	node  topology.MemberNumber
	epoch uint64
	view  engine.KeyCounts
}

// maxDBSizeRounds is the number of rounds after which DBSIZE falls back to a saga.
const maxDBSizeRounds = 5

// isClusterDBSize reports whether the command is a cluster-wide DBSIZE that dbSizer can serve.
func (f *inflight) isClusterDBSize(cmd *command.Info) bool {
	return cmd == f.s.Server.Env.DBSize && !f.s.Port.NodeScoped(cmd) && f.s.w.loop != nil
}

// begin starts a round for the queued requests, unless one is in progress. It is called at the end of an iteration.
func (z *dbSizer) begin() {
	if len(z.queued) > 0 && len(z.current) == 0 {
		z.current, z.queued, z.rounds = z.queued, nil, 0
		z.poll()
	}
}

func (z *dbSizer) poll() {
	w := z.w
	w.clock()
	d := w.srv.Env.Topology.Load()
	z.prevTallies, z.tallies = z.tallies, z.prevTallies[:0]
	z.rounds++
	z.remaining = 1 // keeps the round open until all requests have been sent
	for i := range d.Members {
		n := nodeTally{node: d.Members[i].Number}
		switch {
		case !slices.ContainsFunc(d.Assignments, func(a topology.Assignment) bool { return a.Primary == n.node }):
			continue
		case n.node != d.Self:
			if w.loop.RequestKeyCounts(n.node, z, uint64(len(z.tallies))) {
				z.remaining++
			}
		case !w.fenced:
			if v, ok := w.srv.Env.Tally.Snapshot(); ok {
				n.epoch, n.view = d.Epoch, v
			}
		}
		z.tallies = append(z.tallies, n)
	}
	z.onResponse()
}

// onResponse is called for each node's response, and once after all requests have been sent.
func (z *dbSizer) onResponse() {
	if z.remaining--; z.remaining > 0 {
		return
	}
	switch {
	case z.coversAllShards() && slices.Equal(z.prevTallies, z.tallies):
		z.reply()
	case z.rounds < maxDBSizeRounds:
		z.poll()
	default:
		for _, a := range z.takeCurrent() {
			a.f.s.poster.runGuarded(func() { a.f.dbSizeBySaga(a) })
		}
	}
}

// coversAllShards reports whether the responses cover every shard and were all made under the same topology epoch.
func (z *dbSizer) coversAllShards() bool {
	open := int64(0)
	for i := range z.tallies {
		if open += z.tallies[i].view.Open; z.tallies[i].epoch == 0 || z.tallies[i].epoch != z.tallies[0].epoch {
			return false
		}
	}
	return open == int64(z.w.srv.Env.Slots.Shards())
}

// takeCurrent removes and returns the requests that were waiting for this round.
func (z *dbSizer) takeCurrent() (list []dbSizeRequest) {
	list, z.current = z.current, nil
	return list
}

func (z *dbSizer) reply() {
	out := reply.Writer{}
	for _, a := range z.takeCurrent() {
		sum := int64(0)
		for i := range z.tallies {
			sum += z.tallies[i].view.Keys[a.db]
		}
		out.Buf = out.Buf[:0]
		out.Int(sum)
		a.f.s.poster.runGuarded(func() { (*driver)(a.f).Done(a.ticket, out.Buf) })
	}
}

// Replied implements peer.ReplyHandler.
func (z *dbSizer) Replied(i uint64, content []byte) {
	if v, epoch, ok := peer.ParseKeyCounts(content); ok {
		z.tallies[i].epoch, z.tallies[i].view = epoch, v
	}
	z.onResponse()
}

// Refused implements peer.ReplyHandler.
func (z *dbSizer) Refused(uint64, []byte) { z.onResponse() }

// Deferred implements peer.ReplyHandler.
func (z *dbSizer) Deferred(uint64, []byte) { z.onResponse() }

// Unknown implements peer.ReplyHandler.
func (z *dbSizer) Unknown(uint64, []byte) { z.onResponse() }

// isKeyspaceRead reports whether the command is a keyless read, such as DBSIZE or SCAN, that may be in flight together
// with others of its kind.
func (f *inflight) isKeyspaceRead(cmd *command.Info, args [][]byte) bool {
	if f.isClusterDBSize(cmd) {
		return true
	}
	_, begins := f.s.Server.Env.StartSlot(&saga.Call{Cmd: cmd, Args: args})
	return begins && !f.s.Port.ClusterMode
}

// queueDBSize queues a DBSIZE for the next round.
func (f *inflight) queueDBSize(call *saga.Call, ticket uint64) {
	z := &f.s.w.dbSize
	z.w = f.s.w
	z.queued = append(z.queued, dbSizeRequest{f, ticket, call.DB})
}

// dbSizeBySaga runs a DBSIZE as a saga.
func (f *inflight) dbSizeBySaga(a dbSizeRequest) {
	if f.s.poster.closed.Load() {
		f.s.w.coordinating--
		return
	}
	cmd := f.s.Server.Env.DBSize
	call := &saga.Call{Cmd: cmd, Args: [][]byte{[]byte(cmd.Name)}, DB: a.db}
	f.s.router.prepareCall(call, &reply.Writer{Proto: f.s.Conn.W.Proto})
	f.coordinate(call, a.ticket)
}
