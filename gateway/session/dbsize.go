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

// sizes answers DBSIZE where shards are on several nodes, for all clients of a loop together. It looks at the tallies of all
// nodes, twice: if none has changed since the look before, there was a moment after the command had come at which all were as
// they are. The look before may be one for earlier clients. If tallies change all the time, a saga counts.
type dbSizer struct {
	w         *worker
	queued    []dbSizeRequest // wait for a look that has not begun
	current   []dbSizeRequest // wait for the one under way
	rounds    int             // how many there were for these
	remaining int             // answers that are still awaited

	prevTallies, tallies []nodeTally // of the look before, and of this one
}

// sized is a DBSIZE that waits.
type dbSizeRequest struct {
	f      *inflight
	ticket uint64
	db     int
}

// nodeTally is what a node has answered, with the epoch of its directory, 0 if it could not tell.
type nodeTally struct {
	node  topology.MemberNumber
	epoch uint64
	view  engine.KeyCounts
}

// maxLooks is how often tallies are looked at for one DBSIZE.
const maxDBSizeRounds = 5

// isSize tells whether the command is a DBSIZE of the whole cluster that sizes can answer.
func (f *inflight) isClusterDBSize(cmd *command.Info) bool {
	return cmd == f.s.Server.Env.DBSize && !f.s.Port.NodeScoped(cmd) && f.s.w.loop != nil
}

// begin begins a look for those who wait, at the end of a turn.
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
	z.remaining = 1 // until all are asked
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

// answered is called for each node's answer, and once when all were asked.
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

// whole tells whether the nodes that have answered have all shards, by one directory.
func (z *dbSizer) coversAllShards() bool {
	open := int64(0)
	for i := range z.tallies {
		if open += z.tallies[i].view.Open; z.tallies[i].epoch == 0 || z.tallies[i].epoch != z.tallies[0].epoch {
			return false
		}
	}
	return open == int64(z.w.srv.Env.Slots.Shards())
}

// take returns those who have waited for this look.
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

// Replied implements peer.Asker.
func (z *dbSizer) Replied(i uint64, content []byte) {
	if v, epoch, ok := peer.ParseKeyCounts(content); ok {
		z.tallies[i].epoch, z.tallies[i].view = epoch, v
	}
	z.onResponse()
}

// Refused implements peer.Asker.
func (z *dbSizer) Refused(uint64, []byte) { z.onResponse() }

// Deferred implements peer.Asker.
func (z *dbSizer) Deferred(uint64, []byte) { z.onResponse() }

// Unknown implements peer.Asker.
func (z *dbSizer) Unknown(uint64, []byte) { z.onResponse() }

// isLook tells whether the command may be in flight with others like it, as it changes nothing and has no key of its own.
func (f *inflight) isKeyspaceRead(cmd *command.Info, args [][]byte) bool {
	if f.isClusterDBSize(cmd) {
		return true
	}
	_, begins := f.s.Server.Env.StartSlot(&saga.Call{Cmd: cmd, Args: args})
	return begins && !f.s.Port.ClusterMode
}

// size makes a DBSIZE wait for the next look.
func (f *inflight) queueDBSize(call *saga.Call, ticket uint64) {
	z := &f.s.w.dbSize
	z.w = f.s.w
	z.queued = append(z.queued, dbSizeRequest{f, ticket, call.DB})
}

// sizeBySaga carries a DBSIZE out as a saga.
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
