package stream

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var xautoclaimSpec = command.Spec{
	Name:       "xautoclaim",
	Number:     333,
	Group:      command.GroupStream,
	Since:      "6.2.0",
	Summary:    "Scans a group's pending entries and transfers the idle ones to a consumer",
	Complexity: "O(N), where N is the number of entries examined",
	Arity:      -6,
	Flags:      command.Write | command.Fast | command.Nondeterministic,
	ACL:        command.CatStream,
	Keys:       command.Key1(command.RW | command.Delete),
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "group", Type: command.ArgString},
		{Name: "consumer", Type: command.ArgString},
		{Name: "min-idle-time", Type: command.ArgString},
		{Name: "start", Type: command.ArgString},
		{Name: "count", Type: command.ArgInteger, Token: "COUNT", Optional: true},
		{Name: "justid", Type: command.ArgPureToken, Token: "JUSTID", Optional: true},
	},
	History: []command.Change{
		{Since: "7.0.0",
			Description: "Also returns the IDs of deleted entries, and removes them from the pending entries."},
	},
}

const (
	errAutoIdle  reply.Error = "ERR Invalid min-idle-time argument for XAUTOCLAIM"
	errAutoCount reply.Error = "ERR COUNT must be > 0"
)

const (
	// autoAttemptsFactor limits the scan of XAUTOCLAIM, which examines at most COUNT times this many pending entries.
	autoAttemptsFactor = 10
	// defaultAutoCount is the COUNT to use if none is given, and maxAutoCount is the largest valid COUNT.
	defaultAutoCount = 100
	maxAutoCount     = math.MaxInt64 / 16
	// maxDeleted is the COUNT above which Redis would fail to allocate its list of deleted IDs.
	maxDeleted = 1 << 40
)

const errAutoMemory reply.Error = "ERR Insufficient memory, failed allocating transient memory, COUNT too high."

func xautoclaim(c *engine.Ctx) {
	idle, ok := parseNumber(c, 4, errAutoIdle)
	if !ok {
		return
	}
	from, ok := parseRangeStart(c, 5)
	if !ok {
		return
	}
	count, justID := int64(defaultAutoCount), false
	for i := 6; i < len(c.Args); i++ {
		switch {
		case i+1 < len(c.Args) && c.ArgIs(i, "COUNT"):
			i++
			if count, ok = parseNumber(c, i, errAutoCount); !ok {
				return
			}
			if count < 1 || count > maxAutoCount {
				c.Out.Error(errAutoCount)
				return
			}
		case c.ArgIs(i, "JUSTID"):
			justID = true
		default:
			c.Out.Error(reply.ErrSyntax)
			return
		}
	}
	cl, ok := newClaim(c)
	if !ok {
		return
	}
	if count > maxDeleted {
		c.Out.Error(errAutoMemory)
		return
	}
	if c.ExceedsChangeBudget(atMost(cl.group.pending.n, count)) {
		return
	}
	cl.minIdle, cl.justID = idle, justID
	cl.consumer = cl.s.markSeen(c, cl.group, c.Args[3])
	cl.autoClaim(c, from, count)
}

// autoClaim claims up to count entries, starting at from. It replies with the next cursor, the claimed entries, and the
// IDs of the deleted entries that it removed from the pending list.
func (cl *claim) autoClaim(c *engine.Ctx, from ID, count int64) {
	var deleted []ID
	// The reply starts with the next cursor, which is not known yet, so the entries are collected separately.
	var claimed reply.Writer
	out := c.Out
	claimed.Proto = out.Proto
	c.Out = &claimed
	n, tries, pending := 0, count*autoAttemptsFactor, &cl.group.pending
	pos, _ := pending.seek(from)
	maxBytes := c.ReplyRoom() / 2 // The cursor lets the client fetch the entries for which there is no room.
	for ; tries > 0 && count > 0 && len(claimed.Buf) < maxBytes && pending.at(pos) != nil; tries-- {
		i := *pending.at(pos)
		from = i.id
		if _, exists := cl.s.entries.get(from); !exists {
			cl.s.acknowledge(cl.group, from)
			deleted = append(deleted, from)
			count--
		} else if i.val.idleFor(c.StreamTime(), cl.minIdle) {
			cl.claimEntry(c, from, &i.val)
			n++
			count--
		}
		var stillPending bool
		if pos, stillPending = pending.seek(from); stillPending {
			pos = pending.after(pos)
		}
	}
	next := ID{}
	if i := pending.at(pos); i != nil {
		next = i.id
	}
	c.Out = out
	out.Array(3)
	writeID(out, next)
	out.Array(n)
	out.Raw(claimed.Buf)
	out.Array(len(deleted))
	for _, id := range deleted {
		writeID(out, id)
	}
}
