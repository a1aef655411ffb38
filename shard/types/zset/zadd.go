package zset

import (
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

var zaddSpec = command.Spec{
	Name:       "zadd",
	Number:     234,
	Group:      command.GroupSortedSet,
	Since:      "1.2.0",
	Summary:    "Adds members to a sorted set, or updates their scores",
	Complexity: "O(log(N)) per member, where N is the size of the sorted set",
	Arity:      -4,
	Flags:      command.Write | command.DenyOOM | command.Fast,
	ACL:        command.CatSortedSet,
	Keys:       command.Key1(command.RW | command.Update),
	Route:      command.RouteSingle,
	Args: []command.Arg{
		{Name: "key", Type: command.ArgKey},
		{Name: "condition", Type: command.ArgOneOf, Since: "3.0.2", Optional: true, Args: []command.Arg{
			{Name: "nx", Type: command.ArgPureToken, Token: "NX"},
			{Name: "xx", Type: command.ArgPureToken, Token: "XX"},
		}},
		{Name: "comparison", Type: command.ArgOneOf, Since: "6.2.0", Optional: true, Args: []command.Arg{
			{Name: "gt", Type: command.ArgPureToken, Token: "GT"},
			{Name: "lt", Type: command.ArgPureToken, Token: "LT"},
		}},
		{Name: "change", Type: command.ArgPureToken, Token: "CH", Since: "3.0.2", Optional: true},
		{Name: "increment", Type: command.ArgPureToken, Token: "INCR", Since: "3.0.2", Optional: true},
		{Name: "data", Type: command.ArgBlock, Multiple: true, Args: []command.Arg{
			{Name: "score", Type: command.ArgDouble},
			{Name: "member", Type: command.ArgString},
		}},
	},
	History: []command.Change{
		{Since: "2.4.0", Description: "Accepts multiple members."},
		{Since: "3.0.2", Description: "Adds the `XX`, `NX`, `CH` and `INCR` options."},
		{Since: "6.2.0", Description: "Adds the `GT` and `LT` options."},
	},
}

const (
	errNXAndXX   reply.Error = "ERR XX and NX options at the same time are not compatible"
	errGTLTNX    reply.Error = "ERR GT, LT, and/or NX options at the same time are not compatible"
	errIncrPairs reply.Error = "ERR INCR option supports a single increment-element pair"
)

// addOptions holds the options of ZADD between the key and the first score.
type addOptions struct{ nx, xx, gt, lt, ch, incr bool }

func zadd(c *engine.Ctx) { add(c, addOptions{}) }

// add implements ZADD and ZINCRBY. As in Redis, both go through the same option parser.
func add(c *engine.Ctx, o addOptions) {
	pairs := o.parse(c)
	if errReply := o.check(len(pairs)); errReply != "" {
		c.Out.Error(errReply)
		return
	}
	var buf [8]float64
	scores := buf[:0]
	for i := len(c.Args) - len(pairs); i < len(c.Args); i += 2 {
		score, ok := c.Float(i)
		if !ok {
			return
		}
		scores = append(scores, score)
	}
	z, _, ok := find(c)
	if !ok {
		return
	}
	o.addAll(c, &z, scores, pairs)
}

// parse parses the options and returns the score and member pairs that follow them.
func (o *addOptions) parse(c *engine.Ctx) (pairs [][]byte) {
	i := 2
	for ; i < len(c.Args); i++ {
		switch {
		case c.ArgIs(i, "NX"):
			o.nx = true
		case c.ArgIs(i, "XX"):
			o.xx = true
		case c.ArgIs(i, "CH"):
			o.ch = true
		case c.ArgIs(i, "INCR"):
			o.incr = true
		case c.ArgIs(i, "GT"):
			o.gt = true
		case c.ArgIs(i, "LT"):
			o.lt = true
		default:
			return c.Args[i:]
		}
	}
	return nil
}

func (o *addOptions) check(argc int) reply.Error {
	switch {
	case argc == 0 || argc%2 != 0:
		return reply.ErrSyntax
	case o.nx && o.xx:
		return errNXAndXX
	case o.gt && o.nx || o.lt && o.nx || o.gt && o.lt:
		return errGTLTNX
	case o.incr && argc > 2:
		return errIncrPairs
	}
	return ""
}

// addAll assigns scores[i] to the member pairs[2*i+1] and writes the reply.
func (o *addOptions) addAll(c *engine.Ctx, z *ZSet, scores []float64, pairs [][]byte) {
	// As in Redis, the encoding is chosen on the assumption that the members are distinct.
	if z.large == nil && len(scores) > c.Cfg.ZSetMaxEntries && (z.ref != 0 || !o.xx) {
		z.convertToLarge()
	}
	added, updated := 0, 0
	last := skipped
	var score float64
	for i := range scores {
		last, score = o.addMember(c, z, pairs[2*i+1], scores[i])
		switch last {
		case notANumber: // INCR takes only one pair, so nothing needs to be stored
			c.Out.Error(reply.ErrNaN)
			return
		case inserted:
			added++
		case rescored:
			updated++
		}
	}
	z.Store()
	o.notifyChanges(c, added, updated)
	switch {
	case o.incr && last == skipped:
		c.Out.Null()
	case o.incr:
		c.Out.Double(score)
	case o.ch:
		c.Out.Int(int64(added + updated))
	default:
		c.Out.Int(int64(added))
	}
}

// AddScores runs ZADD with already parsed scores and the NX, XX and CH options. The members are at the odd indexes of
// pairs.
func AddScores(c *engine.Ctx, nx, xx, ch bool, scores []float64, pairs [][]byte) {
	o := addOptions{nx: nx, xx: xx, ch: ch}
	if z, _, ok := find(c); ok {
		o.addAll(c, &z, scores, pairs)
	}
}

// notifyChanges sends the keyspace notification if anything changed, and wakes blocked clients if members were added.
func (o *addOptions) notifyChanges(c *engine.Ctx, added, updated int) {
	if added+updated == 0 {
		return
	}
	event := "zadd"
	if o.incr {
		event = "zincr"
	}
	c.Changed(engine.NotifyZSet, event)
	if added > 0 {
		c.SignalReady()
	}
}

// outcome is the result of adding one member.
type outcome int

const (
	skipped outcome = iota // prevented by NX, XX, GT or LT
	unchanged
	inserted
	rescored
	notANumber // the increment produced NaN, so nothing changed
)

// addMember adds or updates one member, and returns the outcome and the new score.
func (o *addOptions) addMember(c *engine.Ctx, z *ZSet, member []byte, score float64) (outcome, float64) {
	pos := z.Find(member)
	if !pos.Found {
		if o.xx {
			return skipped, 0
		}
		z.Add(c.Cfg, pos, member, score)
		return inserted, score
	}
	if o.nx {
		return skipped, 0
	}
	if o.incr {
		score += pos.Score
		if math.IsNaN(score) {
			return notANumber, 0
		}
	}
	if o.lt && score >= pos.Score || o.gt && score <= pos.Score {
		return skipped, 0
	}
	if score == pos.Score {
		return unchanged, score
	}
	z.Rescore(pos, member, score)
	return rescored, score
}
