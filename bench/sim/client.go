package sim

import (
	"fmt"
	"strings"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// op is one call of a client, or one resumption of a blocked call.
type op struct {
	client *client
	proc   *process // the process whose gateway received the call
	args   []string
	queue  [][]string // the queued commands of an EXEC
	// watch is the WATCH call that an EXEC depends on.
	watch   *op
	watches []saga.Watch // the result of a WATCH
	resumed bool         // The op resumes a blocked call.
	now     int64        // start time by the node's clock
	began   int64        // start time by the true clock
	epochs  []uint64     // the shard epochs in the node's topology at the start
	attempt uint64       // the latest saga attempt that ran a task for this op
	waiting bool         // The gateway knows that the client is blocked.
	batching

	point    *historyEntry // its linearization point, or nil if it has not taken effect
	replied  bool
	text     string // the reply
	blocked  bool   // The client blocked instead of getting a reply.
	noEffect bool   // The reply says that the call had no effect.
	unknown  bool   // The reply says that the outcome is unknown.
}

// batching holds the batch-related fields of an op.
type batching struct {
	members  []*op       // set if the op is a batch, which has no client
	calls    *saga.Batch // set if the op is a batch
	batch    *op         // the batch that the op belongs to
	excluded bool        // The batch rejected this op; see saga.RunSeparately.
}

func (o *op) String() string {
	if o.members != nil {
		return fmt.Sprint("batch of ", o.members)
	}
	return fmt.Sprintf("client %d: %s %v", o.client.index, strings.Join(o.args, " "), o.queue)
}

// client makes one call at a time and occasionally reconnects to another node.
type client struct {
	w         *World
	index     int
	remaining int
	proc      *process     // the process that it is connected to
	op        *op          // the call in progress
	watch     *op          // the latest WATCH, for the next EXEC
	wait      *blockedWait // set while the client is blocked
}

// next starts the client's next call.
func (c *client) next() {
	if c.remaining == 0 {
		c.w.done++
		return
	}
	if c.proc == nil || c.watch == nil && c.w.rng.IntN(8) == 0 {
		c.connect()
	}
	if c.proc == nil {
		c.w.after(c.w.between(10, 100), c.next)
		return
	}
	c.remaining--
	c.w.Stats.Ops++
	o := c.randomOp()
	c.begin(o)
}

// connect tries to connect to a running node. Half of the time it picks another client's node, so that their calls can
// be batched.
func (c *client) connect() {
	c.proc = nil
	n := c.w.randomNode()
	if c.w.rng.IntN(2) == 0 {
		if other := c.w.clients[c.w.rng.IntN(len(c.w.clients))]; other.proc != nil {
			n = other.proc.node
		}
	}
	if p := n.p; p != nil && p.joined() && c.w.now >= n.pausedUntil {
		c.proc = p
	}
}

// begin sends a call to the gateway.
func (c *client) begin(o *op) {
	o.client, o.proc, o.began = c, c.proc, c.w.now
	c.op = o
	handle := func() {
		if c.op != o {
			return
		}
		o.now = o.proc.clock()
		o.epochs = o.proc.epochs()
		info := c.w.info(o)
		if info.Route == command.RouteSingle {
			o.proc.forward(o, info)
			return
		}
		if !o.proc.serving() {
			c.w.Stats.Fenced++
			o.noEffect = true
			o.reply("-"+string(errFenced)+"\r\n", false)
			return
		}
		o.proc.submit(o, c.w.call(o, info))
	}
	o.proc.after(c.w.delay(), func() { c.connTo(o.proc).read(0, handle) })
	c.watchDeadline(o, c.w.now+c.w.opts.ReplyTimeout)
}

// watchDeadline fails the run if the client is still waiting for the reply to o at the given time. A pause of its node
// extends the deadline.
func (c *client) watchDeadline(o *op, at int64) {
	c.w.after(at-c.w.now, func() {
		switch {
		case c.op != o || c.wait != nil || o.proc.dead:
		case o.proc.node.pausedUntil+c.w.opts.ReplyTimeout > at:
			c.watchDeadline(o, o.proc.node.pausedUntil+c.w.opts.ReplyTimeout)
		default:
			c.w.reportStuck("past the reply timeout")
		}
	})
}

// epochs returns the epochs of all shards in the process's topology.
func (p *process) epochs() (epochs []uint64) {
	for _, assigned := range p.env.Topology.Load().Assignments {
		epochs = append(epochs, assigned.Epoch)
	}
	return epochs
}

func (w *World) info(o *op) *command.Info { return w.infoOf(o.args) }

func (w *World) infoOf(args []string) *command.Info {
	if args[0][0] == '~' {
		return w.opts.Setup.find(args[0])
	}
	info, errReply := w.opts.Setup.table.Resolve(toArgs(args))
	if errReply != "" {
		panic(string(errReply))
	}
	return info
}

func toArgs(strs []string) [][]byte {
	args := make([][]byte, len(strs))
	for i, s := range strs {
		args[i] = []byte(s)
	}
	return args
}

// call builds the saga.Call that a gateway would submit for o.
func (w *World) call(o *op, info *command.Info) *saga.Call {
	call := &saga.Call{
		Cmd: info, Args: toArgs(o.args), Now: o.now, Out: &reply.Writer{Proto: reply.RESP2}, Local: connection{},
		Resumed: o.resumed,
	}
	for _, q := range o.queue {
		call.Queue = append(call.Queue, saga.Queued{Cmd: w.infoOf(q), Args: toArgs(q)})
	}
	if o.watch != nil {
		call.Watches = o.watch.watches
	}
	if info.Flags&command.Blocking != 0 {
		call.Block = func(b *saga.Blocked) { o.client.block(o, call, b) }
	}
	return call
}

// reply delivers the reply to o, or records that its client is blocked.
func (o *op) reply(text string, blocked bool) {
	c := o.client
	if o.replied {
		c.w.fail("replied twice: %v", o)
		return
	}
	o.replied, o.text, o.blocked = true, text, blocked
	if l := c.w.ledger; l != nil {
		l.byOp[o].repliedAt = c.w.now
	}
	c.w.trace("replied %s: %v", oneLine(text), o)
	switch {
	case o.noEffect:
		c.w.Stats.Failed++
	case o.unknown:
		c.w.Stats.Unknown++
	}
	if blocked || o.proc.dead || c.proc != o.proc {
		return
	}
	if o.args[0] == saga.WatchName && !o.noEffect && !o.unknown {
		o.watches = watchesOf(o.args, text)
		c.watch = o
	}
	c.finishCall()
}

// finishCall releases the watches of an EXEC and schedules the next call.
func (c *client) finishCall() {
	if w := c.op.watch; w != nil && w.proc == c.proc {
		c.proc.sagas.Unwatch(w.watches)
	}
	c.op, c.wait = nil, nil
	c.w.after(c.w.delay()+c.w.rng.Int64N(c.w.opts.ThinkTime+1), c.next)
}

// disconnected handles the crash of process p.
func (c *client) disconnected(p *process) {
	if c.proc != p {
		return
	}
	c.proc, c.watch, c.wait = nil, nil, nil
	if c.op != nil {
		c.op = nil
		c.w.after(c.w.between(1, 100), c.next)
	}
}

func watchesOf(args []string, text string) (watches []saga.Watch) {
	_, rest := reply.Parse([]byte(text))
	for _, key := range args[1:] {
		var v reply.Value
		v, rest = reply.Parse(rest)
		watches = append(watches, saga.Watch{Key: []byte(key), Version: v.Int})
	}
	return watches
}
