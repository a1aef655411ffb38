package cluster

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/types/generic"
)

var clusterSlotStatsSpec = command.Spec{
	Name:       "slot-stats",
	Number:     661,
	Group:      command.GroupCluster,
	Since:      "8.2.0",
	Summary:    "Returns the number of keys in each of this node's slots",
	Complexity: "O(N), where N is the number of slots",
	Arity:      -4,
	Flags:      command.Loading | command.Stale,
	Tips:       []string{"nondeterministic_output", "request_policy:all_shards"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "filter", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "slotsrange", Type: command.ArgBlock, Token: "SLOTSRANGE", Args: []command.Arg{
				{Name: "start-slot", Type: command.ArgInteger},
				{Name: "end-slot", Type: command.ArgInteger},
			}},
			{Name: "orderby", Type: command.ArgBlock, Token: "ORDERBY", Args: []command.Arg{
				{Name: "metric", Type: command.ArgString},
				{Name: "limit", Type: command.ArgInteger, Token: "LIMIT", Optional: true},
				{Name: "order", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
					{Name: "asc", Type: command.ArgPureToken, Token: "ASC"},
					{Name: "desc", Type: command.ArgPureToken, Token: "DESC"},
				}},
			}},
		}},
	},
}

const slotStatsName = "~slotstats"

// The internal command ~slotstats implements CLUSTER SLOT-STATS, and takes the same arguments.
var slotStatsSpec = command.Spec{
	Name: slotStatsName, Number: 665, Group: command.GroupCluster, Arity: -3, Flags: command.Internal,
	Route: command.RouteBroadcast, NodeScoped: true,
}

const (
	errSlotOutOfRange reply.Error = "ERR Invalid or out of range slot"
	errSlotMetric     reply.Error = "ERR Unrecognized sort metric for ORDERBY."
	errSlotLimit      reply.Error = "ERR Limit has to lie in between 1 and 16384 (maximum number of slots)."
	errRepeatedFilter reply.Error = "ERR Multiple filters of the same type are disallowed."
)

// keyCountMetric is the only statistic of a slot. Redis has others, but only if cluster-slot-stats-enabled is set.
const keyCountMetric = "key-count"

// slotQuery holds the arguments of CLUSTER SLOT-STATS.
type slotQuery struct {
	first, last int
	order       int // 1 or -1 sorts by ascending or descending key count, and 0 by slot
	limit       int
}

// slotStat is the number of keys in one slot.
type slotStat struct {
	slot int
	keys int64
}

// slotStats counts the keys of the selected database in the slots for which this node is the primary.
func slotStats(t *saga.Tx) {
	q, err := parseSlotQuery(t.Args)
	if err != "" {
		t.Out.Error(err)
		return
	}
	list := countSlots(t, q.first, q.last)
	slices.SortFunc(list, func(a, b slotStat) int {
		return cmp.Or(q.order*cmp.Compare(a.keys, b.keys), cmp.Compare(a.slot, b.slot))
	})
	list = list[:min(len(list), q.limit)]
	t.Out.Array(len(list))
	for _, s := range list {
		t.Out.Array(2)
		t.Out.Int(int64(s.slot))
		t.Out.Map(1)
		t.Out.BulkString(keyCountMetric)
		t.Out.Int(s.keys)
	}
}

// countSlots returns the statistics of this node's slots from first to last, in no particular order.
func countSlots(t *saga.Tx, first, last int) (list []slotStat) {
	var steps []saga.Step
	var starts []int // the first slot of each step
	for shard := range t.Shards() {
		start, count := t.Slots().Range(shard)
		from, to := max(start, first), min(start+count-1, last)
		if from <= to && t.IncludesShard(shard) {
			args := [][]byte{nil, num.AppendInt(nil, int64(from)), num.AppendInt(nil, int64(to))}
			steps = append(steps, saga.Step{Cmd: t.Find(generic.SlotLensName), Args: args, Shard: shard})
			starts = append(starts, from)
		}
	}
	if len(steps) > 0 {
		t.Do(steps)
	}
	for i, next := range starts {
		reply.Elements(steps[i].Reply, func(v reply.Value) {
			list = append(list, slotStat{next, v.Int})
			next++
		})
	}
	return list
}

// parseSlotQuery parses the subcommand's name and its arguments.
func parseSlotQuery(args [][]byte) (q slotQuery, err reply.Error) {
	q = slotQuery{last: slot.Count - 1, limit: slot.Count}
	switch {
	case handler.EqualFold(args[1], "slotsrange") && len(args) == 4:
		err = q.parseRange(args[2], args[3])
	case !handler.EqualFold(args[1], "orderby"):
		err = handler.ErrBadSubcommand("CLUSTER", args[0])
	case !handler.EqualFold(args[2], keyCountMetric):
		err = errSlotMetric
	default:
		err = q.parseOrder(args[3:])
	}
	return q, err
}

func parseSlot(arg []byte) (n int, ok bool) {
	v, ok := num.ParseInt(arg)
	return int(v), ok && v >= 0 && v < slot.Count
}

func (q *slotQuery) parseRange(first, last []byte) reply.Error {
	var firstOK, lastOK bool
	q.first, firstOK = parseSlot(first)
	q.last, lastOK = parseSlot(last)
	switch {
	case !firstOK || !lastOK:
		return errSlotOutOfRange
	case q.first > q.last:
		return reply.Error("ERR Start slot number " + string(first) + " is greater than end slot number " +
			string(last))
	}
	return ""
}

// parseOrder parses the options that follow the metric of ORDERBY.
func (q *slotQuery) parseOrder(args [][]byte) reply.Error {
	q.order = -1
	limits, orders := 0, 0
	for ; len(args) > 0; args = args[1:] {
		switch {
		case handler.EqualFold(args[0], "limit") && len(args) > 1:
			n, ok := num.ParseInt(args[1])
			if !ok || n < 1 || n > slot.Count {
				return errSlotLimit
			}
			q.limit, limits, args = int(n), limits+1, args[1:]
		case handler.EqualFold(args[0], "asc"):
			q.order, orders = 1, orders+1
		case handler.EqualFold(args[0], "desc"):
			q.order, orders = -1, orders+1
		default:
			return reply.ErrSyntax
		}
		if limits > 1 || orders > 1 {
			return errRepeatedFilter
		}
	}
	return ""
}
