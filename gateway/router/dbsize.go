package router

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
	loop      *Loop
	queued    []dbSizeRequest // requests waiting for a new round to start
	current   []dbSizeRequest // requests served by the round in progress
	rounds    int             // rounds run so far for the current requests
	remaining int             // responses still outstanding

	prevTallies, tallies []nodeTally // results of the previous and the current round
}

// dbSizeRequest is a pending DBSIZE command.
type dbSizeRequest struct {
	rt     *Router
	ticket uint64
	db     int
}

// nodeTally is a node's response. epoch is the epoch of the node's topology, or 0 if the node could not provide a
// tally.
type nodeTally struct {
	node   topology.MemberNumber
	epoch  uint64
	counts engine.KeyCounts
}

// maxDBSizeRounds is the number of rounds after which DBSIZE falls back to a saga.
const maxDBSizeRounds = 5

// isClusterDBSize reports whether the command is a cluster-wide DBSIZE that dbSizer can serve.
func (rt *Router) isClusterDBSize(cmd *command.Info) bool {
	return cmd == rt.env.DBSize && !(rt.clusterMode && cmd.NodeScoped) && rt.loop.peers != nil
}

// begin starts a round for the queued requests, unless one is in progress. It is called at the end of an iteration.
func (sizer *dbSizer) begin() {
	if len(sizer.queued) > 0 && len(sizer.current) == 0 {
		sizer.current, sizer.queued, sizer.rounds = sizer.queued, nil, 0
		sizer.poll()
	}
}

func (sizer *dbSizer) poll() {
	l := sizer.loop
	l.Now()
	topo := l.env.Topology.Load()
	sizer.prevTallies, sizer.tallies = sizer.tallies, sizer.prevTallies[:0]
	sizer.rounds++
	sizer.remaining = 1 // keeps the round open until all requests have been sent
	for i := range topo.Members {
		tally := nodeTally{node: topo.Members[i].Number}
		switch {
		case !slices.ContainsFunc(topo.Assignments, func(a topology.Assignment) bool {
			return a.Primary == tally.node
		}):
			continue
		case tally.node != topo.Self:
			if l.peers.RequestKeyCounts(tally.node, sizer, uint64(len(sizer.tallies))) {
				sizer.remaining++
			}
		case !l.fenced:
			l.env.Log.ConfirmRead()
			if v, ok := l.env.Shards.Keys.Snapshot(); ok {
				tally.epoch, tally.counts = topo.Epoch, v
			}
		}
		sizer.tallies = append(sizer.tallies, tally)
	}
	sizer.onResponse()
}

// onResponse is called for each node's response, and once after all requests have been sent.
func (sizer *dbSizer) onResponse() {
	if sizer.remaining--; sizer.remaining > 0 {
		return
	}
	switch {
	case sizer.coversAllShards() && slices.Equal(sizer.prevTallies, sizer.tallies):
		sizer.reply()
	case sizer.rounds < maxDBSizeRounds:
		sizer.poll()
	default:
		for _, req := range sizer.takeCurrent() {
			req.rt.poster.RunGuarded(func() { req.rt.dbSizeBySaga(req) })
		}
	}
}

// coversAllShards reports whether the responses cover every shard and were all made under this node's topology epoch.
func (sizer *dbSizer) coversAllShards() bool {
	topo, openShards := sizer.loop.env.Topology.Load(), int64(0)
	for i := range sizer.tallies {
		if openShards += sizer.tallies[i].counts.Open; sizer.tallies[i].epoch != topo.Epoch {
			return false
		}
	}
	return openShards == int64(topo.Shards())
}

// takeCurrent removes and returns the requests that were waiting for this round.
func (sizer *dbSizer) takeCurrent() (list []dbSizeRequest) {
	list, sizer.current = sizer.current, nil
	return list
}

func (sizer *dbSizer) reply() {
	out := reply.Writer{}
	for _, req := range sizer.takeCurrent() {
		sum := int64(0)
		for i := range sizer.tallies {
			sum += sizer.tallies[i].counts.Keys[req.db]
		}
		out.Buf = out.Buf[:0]
		out.Int(sum)
		req.rt.poster.RunGuarded(func() { (*driver)(req.rt).Done(req.ticket, out.Buf) })
	}
}

// Replied implements peer.ReplyHandler.
func (sizer *dbSizer) Replied(i uint64, content []byte) {
	if v, epoch, ok := peer.ParseKeyCounts(content); ok {
		sizer.tallies[i].epoch, sizer.tallies[i].counts = epoch, v
	}
	sizer.onResponse()
}

// Refused implements peer.ReplyHandler.
func (sizer *dbSizer) Refused(uint64, []byte) { sizer.onResponse() }

// Deferred implements peer.ReplyHandler.
func (sizer *dbSizer) Deferred(uint64, []byte) { sizer.onResponse() }

// Unknown implements peer.ReplyHandler.
func (sizer *dbSizer) Unknown(uint64, []byte, *peer.Fence) { sizer.onResponse() }

// isKeyspaceRead reports whether the command is a keyless read, such as DBSIZE or SCAN, that may be in flight together
// with others of its kind.
func (rt *Router) isKeyspaceRead(cmd *command.Info, args [][]byte) bool {
	if rt.isClusterDBSize(cmd) || rt.env.ReadsSnapshot(cmd) {
		return true
	}
	_, hasStartSlot := rt.env.StartSlot(&saga.Call{Cmd: cmd, Args: args})
	return hasStartSlot && !rt.clusterMode
}

// queueDBSize queues a DBSIZE for the next round.
func (rt *Router) queueDBSize(call *saga.Call, ticket uint64) {
	sizer := &rt.loop.dbSize
	sizer.queued = append(sizer.queued, dbSizeRequest{rt, ticket, call.DB})
}

// dbSizeBySaga runs a DBSIZE as a saga.
func (rt *Router) dbSizeBySaga(req dbSizeRequest) {
	if rt.poster.Closed() {
		rt.loop.coordinating--
		return
	}
	cmd := rt.env.DBSize
	call := &saga.Call{Cmd: cmd, Args: [][]byte{[]byte(cmd.Name)}, DB: req.db}
	rt.client.PrepareCall(call, &reply.Writer{Proto: rt.conn.W.Proto})
	rt.coordinate(call, req.ticket)
}
