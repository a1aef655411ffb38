package session

import (
	"slices"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// sizes answers DBSIZE where shards are on several nodes, for all clients of a loop together. It looks at the tallies of all
// nodes, twice: if none has changed since the look before, there was a moment after the command had come at which all were as
// they are. The look before may be one for earlier clients. If tallies change all the time, a saga counts.
type sizes struct {
	w     *worker
	next  []sized // wait for a look that has not begun
	asked []sized // wait for the one under way
	looks int     // how many there were for these
	left  int     // answers that are still awaited

	last, now []nodeTally // of the look before, and of this one
}

// sized is a DBSIZE that waits.
type sized struct {
	f      *inflight
	ticket uint64
	db     int
}

// nodeTally is what a node has answered, with the epoch of its directory, 0 if it could not tell.
type nodeTally struct {
	node  directory.MemberNumber
	epoch uint64
	view  engine.KeyCounts
}

// maxLooks is how often tallies are looked at for one DBSIZE.
const maxLooks = 5

// isSize tells whether the command is a DBSIZE of the whole cluster that sizes can answer.
func (f *inflight) isSize(cmd *command.Info) bool {
	return cmd == f.s.Server.Env.DBSize && !f.s.Port.OfNode(cmd) && f.s.w.loop != nil
}

// begin begins a look for those who wait, at the end of a turn.
func (z *sizes) begin() {
	if len(z.next) > 0 && len(z.asked) == 0 {
		z.asked, z.next, z.looks = z.next, nil, 0
		z.look()
	}
}

func (z *sizes) look() {
	w := z.w
	w.clock()
	d := w.srv.Env.Topology.Load()
	z.last, z.now = z.now, z.last[:0]
	z.looks++
	z.left = 1 // until all are asked
	for i := range d.Members {
		n := nodeTally{node: d.Members[i].Number}
		switch {
		case !slices.ContainsFunc(d.Assignments, func(a directory.Assignment) bool { return a.Primary == n.node }):
			continue
		case n.node != d.Self:
			if w.loop.Tally(n.node, z, uint64(len(z.now))) {
				z.left++
			}
		case !w.fenced:
			if v, ok := w.srv.Env.Tally.Snapshot(); ok {
				n.epoch, n.view = d.Epoch, v
			}
		}
		z.now = append(z.now, n)
	}
	z.onResponse()
}

// answered is called for each node's answer, and once when all were asked.
func (z *sizes) onResponse() {
	if z.left--; z.left > 0 {
		return
	}
	switch {
	case z.whole() && slices.Equal(z.last, z.now):
		z.reply()
	case z.looks < maxLooks:
		z.look()
	default:
		for _, a := range z.take() {
			a.f.s.posts.guard(func() { a.f.sizeBySaga(a) })
		}
	}
}

// whole tells whether the nodes that have answered have all shards, by one directory.
func (z *sizes) whole() bool {
	open := int64(0)
	for i := range z.now {
		if open += z.now[i].view.Open; z.now[i].epoch == 0 || z.now[i].epoch != z.now[0].epoch {
			return false
		}
	}
	return open == int64(z.w.srv.Env.Slots.Shards())
}

// take returns those who have waited for this look.
func (z *sizes) take() (list []sized) {
	list, z.asked = z.asked, nil
	return list
}

func (z *sizes) reply() {
	out := reply.Writer{}
	for _, a := range z.take() {
		sum := int64(0)
		for i := range z.now {
			sum += z.now[i].view.Keys[a.db]
		}
		out.Buf = out.Buf[:0]
		out.Int(sum)
		a.f.s.posts.guard(func() { (*driver)(a.f).Done(a.ticket, out.Buf) })
	}
}

// Replied implements peer.Asker.
func (z *sizes) Replied(i uint64, content []byte) {
	if v, epoch, ok := peer.ReadTally(content); ok {
		z.now[i].epoch, z.now[i].view = epoch, v
	}
	z.onResponse()
}

// Refused implements peer.Asker.
func (z *sizes) Refused(uint64, []byte) { z.onResponse() }

// Deferred implements peer.Asker.
func (z *sizes) Deferred(uint64, []byte) { z.onResponse() }

// Unknown implements peer.Asker.
func (z *sizes) Unknown(uint64, []byte) { z.onResponse() }

// isLook tells whether the command may be in flight with others like it, as it changes nothing and has no key of its own.
func (f *inflight) isKeyspaceRead(cmd *command.Info, args [][]byte) bool {
	if f.isSize(cmd) {
		return true
	}
	_, begins := f.s.Server.Env.StartSlot(&saga.Call{Cmd: cmd, Args: args})
	return begins && !f.s.Port.Cluster
}

// size makes a DBSIZE wait for the next look.
func (f *inflight) size(call *saga.Call, ticket uint64) {
	z := &f.s.w.sizes
	z.w = f.s.w
	z.next = append(z.next, sized{f, ticket, call.DB})
}

// sizeBySaga carries a DBSIZE out as a saga.
func (f *inflight) sizeBySaga(a sized) {
	if f.s.posts.closed.Load() {
		f.s.w.driving--
		return
	}
	cmd := f.s.Server.Env.DBSize
	call := &saga.Call{Cmd: cmd, Args: [][]byte{[]byte(cmd.Name)}, DB: a.db}
	f.s.router.prepare(call, &reply.Writer{Proto: f.s.Conn.W.Proto})
	f.coordinate(call, a.ticket)
}
