package stream

import (
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var xclaimSpec = command.Spec{
	Name:       "xclaim",
	Number:     334,
	Group:      command.GroupStream,
	Since:      "5.0.0",
	Summary:    "Transfers the given pending entries to a consumer",
	Complexity: "O(log(N)) per ID, where N is the number of pending entries",
	Arity:      -6,
	Flags:      command.Write | command.Fast | command.Nondeterministic,
	ACL:        command.CatStream,
	Keys:       command.Key1(command.RW | command.Update),
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "group", Type: command.ArgString},
		{Name: "consumer", Type: command.ArgString},
		{Name: "min-idle-time", Type: command.ArgString},
		{Name: "id", Type: command.ArgString, Multiple: true},
		{Name: "ms", Type: command.ArgInteger, Token: "IDLE", Optional: true},
		{Name: "unix-time-milliseconds", Type: command.ArgUnixTime, Token: "TIME", Optional: true},
		{Name: "count", Type: command.ArgInteger, Token: "RETRYCOUNT", Optional: true},
		{Name: "force", Type: command.ArgPureToken, Token: "FORCE", Optional: true},
		{Name: "justid", Type: command.ArgPureToken, Token: "JUSTID", Optional: true},
		{Name: "lastid", Type: command.ArgString, Token: "LASTID", Optional: true},
	},
}

const (
	errClaimIdle  reply.Error = "ERR Invalid min-idle-time argument for XCLAIM"
	errIdleOption reply.Error = "ERR Invalid IDLE option argument for XCLAIM"
	errTimeOption reply.Error = "ERR Invalid TIME option argument for XCLAIM"
	errRetryCount reply.Error = "ERR Invalid RETRYCOUNT option argument for XCLAIM"
)

// claim is the state of one XCLAIM or XAUTOCLAIM, which transfer pending entries to a consumer.
type claim struct {
	s        *Stream
	group    *group
	consumer *consumer
	minIdle  int64 // in milliseconds
	time     int64 // delivery time to record, in Unix milliseconds
	count    int64 // delivery count to record; if negative, the current count is incremented
	force    bool  // also claim entries that are not pending
	justID   bool  // reply with IDs only and do not increment the delivery count
}

func xclaim(c *engine.Ctx) {
	cl, ok := newClaim(c)
	if !ok {
		return
	}
	if cl.minIdle, ok = parseNumber(c, 4, errClaimIdle); !ok {
		return
	}
	var ids []ID
	i := 5
	for ; i < len(c.Args); i++ {
		id, ok := ParseID(c.Args[i], 0)
		if !ok {
			break
		}
		ids = append(ids, id)
	}
	last, ok := cl.parseOptions(c, i)
	mayBeTooLarge := !cl.justID && (hasDuplicates(ids) || cl.s.MemBytes() > int64(c.ReplyRoom()))
	if !ok || mayBeTooLarge && !c.ReplyFits(func(w *reply.Writer) { cl.s.writeEntries(w, ids) }) {
		return
	}
	if last.Compare(cl.group.lastDelivered) > 0 {
		cl.s.setGroup(c.Args[2], last, cl.group.entriesRead)
	}
	cl.consumer = cl.s.markSeen(c, cl.group, c.Args[3])
	n, start := 0, len(c.Out.Buf)
	for _, id := range ids {
		if c.Out.Exceeded() {
			return // this only happens in a transaction, which is then rolled back
		}
		d := cl.group.pending.get(id)
		if _, exists := cl.s.entries.get(id); !exists {
			if d != nil {
				cl.s.acknowledge(cl.group, id)
			}
			continue
		}
		if d == nil && !cl.force || d != nil && !d.idleFor(c.StreamTime(), cl.minIdle) {
			continue
		}
		cl.claimEntry(c, id, d)
		n++
	}
	c.Out.ArrayAt(start, n)
}

// hasDuplicates reports whether an ID occurs more than once.
func hasDuplicates(ids []ID) bool {
	return len(ids) > 1 && len(slices.Compact(slices.SortedFunc(slices.Values(ids), ID.Compare))) < len(ids)
}

// writeEntries writes the entries with the given IDs. XCLAIM uses it to measure its largest possible reply.
func (s *Stream) writeEntries(w *reply.Writer, ids []ID) {
	for i := 0; i < len(ids) && !w.Exceeded(); i++ {
		if e, exists := s.entries.get(ids[i]); exists {
			writeEntry(w, &e)
		}
	}
}

// newClaim returns a claim on the group named in the arguments. On failure it writes the error reply.
func newClaim(c *engine.Ctx) (cl claim, ok bool) {
	if cl.s, cl.group, ok = findWithGroup(c, 2); !ok || !checkName(c, 3) {
		return cl, false
	}
	if cl.group == nil {
		c.Out.Error(errNoGroup(c.Args[1], c.Args[2]))
		return cl, false
	}
	cl.time, cl.count = c.StreamTime(), unknown
	return cl, true
}

// parseOptions parses the options of XCLAIM. last is the LASTID argument, a lower bound for the group's last delivered
// ID. On failure it writes the error reply.
func (cl *claim) parseOptions(c *engine.Ctx, i int) (last ID, ok bool) {
	deliveryTime := int64(-1)
	for ; i < len(c.Args); i++ {
		hasValue := i+1 < len(c.Args)
		switch {
		case c.ArgIs(i, "FORCE"):
			cl.force = true
			continue
		case c.ArgIs(i, "JUSTID"):
			cl.justID = true
			continue
		case hasValue && c.ArgIs(i, "IDLE"):
			deliveryTime, ok = parseNumber(c, i+1, errIdleOption)
			deliveryTime = c.StreamTime() - deliveryTime
		case hasValue && c.ArgIs(i, "TIME"):
			deliveryTime, ok = parseNumber(c, i+1, errTimeOption)
		case hasValue && c.ArgIs(i, "RETRYCOUNT"):
			cl.count, ok = parseNumber(c, i+1, errRetryCount)
		case hasValue && c.ArgIs(i, "LASTID"):
			last, ok = parseIDArg(c, i+1)
		default:
			c.Out.Error("ERR Unrecognized XCLAIM option '" + reply.Error(reply.Text(c.Args[i])) + "'")
			return last, false
		}
		if i++; !ok {
			return last, false
		}
	}
	if deliveryTime >= 0 {
		cl.time = min(deliveryTime, cl.time)
	}
	return last, true
}

// claimEntry assigns an existing entry to the consumer and writes it to the reply. d is the entry's previous delivery
// state, or nil if it was not pending.
func (cl *claim) claimEntry(c *engine.Ctx, id ID, d *delivery) {
	c.CountChanges(1)
	cl.s.markActive(cl.group, cl.consumer, c.StreamTime())
	updated := delivery{time: cl.time, consumerNum: cl.consumer.number, count: 1}
	if d != nil {
		updated.count = d.count
	}
	switch {
	case cl.count >= 0:
		updated.count = cl.count
	case !cl.justID:
		updated.count = updated.repeated()
	}
	cl.s.deliver(cl.group, id, updated)
	if cl.justID {
		writeID(c.Out, id)
		return
	}
	e, _ := cl.s.entries.get(id)
	writeEntry(c.Out, &e)
}

// markSeen sets the last-seen time of the named consumer and returns the consumer. It creates a missing consumer and
// emits the keyspace event for that.
func (s *Stream) markSeen(c *engine.Ctx, g *group, name []byte) *consumer {
	switch old := g.consumer(name); {
	case old == nil:
		metadataChanged(c, "xgroup-createconsumer")
		return s.setConsumer(g, name, activity{seenTime: c.StreamTime(), activeTime: unknown})
	case old.seenTime == c.StreamTime():
		return old
	default:
		return s.setConsumer(g, name, activity{seenTime: c.StreamTime(), activeTime: old.activeTime})
	}
}

// markActive sets the time at which an entry last became pending for a consumer.
func (s *Stream) markActive(g *group, cons *consumer, now int64) {
	if cons.activeTime != now {
		s.setConsumer(g, []byte(cons.name), activity{seenTime: cons.seenTime, activeTime: now})
	}
}
