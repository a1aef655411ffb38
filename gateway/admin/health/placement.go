package health

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/coordinator/cluster/placement"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

const despiteContention = " although transactions contend across nodes, because "

// placementReasons continues the sentence "Placement is dense" or "Placement is sparse" for each cause.
var placementReasons = map[string]string{
	placement.SetDense.String():        ", because it is configured that way",
	placement.NoRoom.String():          ", but the shards cannot gather, because they do not fit on one node",
	placement.Contended.String():       ", because transactions were contending across nodes",
	placement.Overloaded.String():      ", because transactions were contending across nodes",
	placement.SetSparse.String():       ", because it is configured that way",
	placement.Uncontended.String():     ", because transactions rarely contend across nodes",
	placement.SpreadForMemory.String(): ", because the data has recently outgrown the hub",
	placement.SpreadForLoad.String():   ", because the hub has recently been too busy",
	placement.TooLarge.String():        despiteContention + "the data is too large for one node",
	placement.EvictsAllKeys.String():   despiteContention + "a cache with an allkeys maxmemory-policy needs all nodes",
	placement.TooBusy.String():         despiteContention + "there are too many commands for one node",
	placement.Paused.String():          despiteContention + "rebalancing is paused",
}

// ExplainPlacement says why the cluster is dense or sparse, and what would change that. The result is not an alert. Its
// detail is empty if there is nothing to consider, and its nodes are those that dense placement leaves empty. It is nil
// if the cluster has a single data node, or if the reason is unknown.
func ExplainPlacement(c *Cluster) *Finding {
	p := &c.Status.Placement
	reason, known := placementReasons[p.Reason]
	if !known || dataNodeCount(c.Status) < 2 {
		return nil
	}
	f := &Finding{Name: "placement", Level: OK, Summary: "Placement is sparse" + reason + "."}
	if p.Hub != 0 {
		f.Summary = "Placement is dense" + reason + "."
	}
	switch {
	case p.Is(placement.SetSparse, placement.Uncontended, placement.SpreadForLoad):
		return f
	case p.Is(placement.NoRoom):
		f.Detail = describeHubFill(p) + " Raise maxmemory, free up any full disk, or set placement to auto."
	case p.Hub != 0:
		c.explainHub(f)
	case p.Is(placement.TooLarge, placement.SpreadForMemory):
		f.Detail = fmt.Sprintf("%s The shards gather on one node only below %d%%, so raise maxmemory if you can.",
			describeHubFill(p), placement.GatherPercent)
	case p.Is(placement.EvictsAllKeys):
		f.Detail = "Transactions on hot keys are slow while they span nodes. If the memory of one node is enough " +
			"for the cache, set placement to dense."
	default:
		f.Detail = "Transactions on hot keys are slow while they span nodes."
	}
	if checkKeyPattern(c) == nil && checkHubMemory(c) == nil && checkHubLoad(c) == nil { // They give the same advice.
		c.advisePattern(f)
	}
	f.Detail = c.Target.Complete(f.Detail)
	return f
}

// explainHub sets the detail and the nodes of ExplainPlacement for a dense cluster.
func (c *Cluster) explainHub(f *Finding) {
	st, p := c.Status, &c.Status.Placement
	f.Detail = "The hub, " + NameOf(st, p.Hub) + ", is the primary of all shards."
	if slices.ContainsFunc(st.Shards, func(s control.ShardStatus) bool { return s.Primary != p.Hub }) {
		f.Detail = "The shards are gathering on one node, the hub. " + NameOf(st, p.Hub) + " has the most so far."
	} else if empty := emptyNodes(st); len(empty) > 0 && len(underReplicated(st)) == 0 {
		f.about(empty...).Detail += " Only the hub and its replicas hold data, so there is none on " +
			namesOrCount(empty) + "."
	}
	if p.Capacity > 0 && !p.Is(placement.SetDense) {
		f.Detail += " " + describeHubFill(p)
	}
	switch {
	case p.Is(placement.SetDense):
		f.Detail += " The shards never spread, so a full hub evicts keys or refuses writes."
	case p.CanSpread:
		f.Detail += fmt.Sprintf(" At %d%%, the shards spread over all nodes. %s", placement.SpreadPercent, slowdown(p))
	default:
		f.Detail += " Every node holds all keys, so spreading would free no memory until you add a node."
	}
}

// emptyNodes returns the data nodes that are up and hold no shard.
func emptyNodes(st *control.ClusterStatus) []*control.NodeStatus {
	used := nodesWithData(st)
	return slices.DeleteFunc(upDataNodes(st), func(n *control.NodeStatus) bool { return slices.Contains(used, n) })
}

func describeHubFill(p *control.PlacementStatus) string {
	return fmt.Sprintf("The data takes %d%% of the %s that a hub can hold.",
		100*p.Bytes/max(p.Capacity, 1), FormatBytes(float64(p.Capacity)))
}

// slowdown says what spreading would cost.
func slowdown(p *control.PlacementStatus) string {
	return fmt.Sprintf("Scripts, transactions and blocking commands on several shards (now %s per second) will then "+
		"span nodes, and those on hot keys can become over ten times slower.", FormatCount(p.CallsPerSecond))
}

// advisePattern adds the advice that keeps calls fast in a sparse cluster.
func (c *Cluster) advisePattern(f *Finding) *Finding {
	if top := c.suggestedPattern(); top.Rate >= 1 {
		return f.withPattern(top.Pattern)
	}
	f.Detail += " A key pattern or a hash tag keeps related keys on one node in a sparse cluster. See " +
		suggest.GuidesURL + "scaling.md#keep-related-keys-together"
	return f
}

// checkHubMemory warns that growth will soon make a dense cluster spread.
func checkHubMemory(c *Cluster) *Finding {
	p := &c.Status.Placement
	if p.SpreadsAt() == 0 || p.Bytes < p.Capacity/100*placement.AlertPercent {
		return nil
	}
	return c.advisePattern(warning("hub_memory",
		fmt.Sprintf("The hub is %d%% full, and its shards will spread over all nodes at %d%%.",
			100*p.Bytes/p.Capacity, placement.SpreadPercent),
		slowdown(p)+" To stay dense, raise maxmemory on all nodes, or delete keys."))
}

// checkHubLoad reports a busy hub that will not spread by itself.
func checkHubLoad(c *Cluster) *Finding {
	p := &c.Status.Placement
	busy := p.Is(placement.Overloaded) || p.Is(placement.SetDense) && p.BusyPercent >= placement.OverloadPercent
	if !busy || dataNodeCount(c.Status) < 2 {
		return nil
	}
	return c.advisePattern(warning("hub_busy",
		fmt.Sprintf("The hub, %s, serves all shards and is %d%% busy.", NameOf(c.Status, p.Hub), p.BusyPercent),
		"Adding nodes will not help while the cluster is dense. Use faster machines, or set placement to sparse. "+
			slowdown(p)))
}

// denseCaveat returns a sentence that corrects the advice of the named finding in a dense cluster, or "".
func denseCaveat(p *control.PlacementStatus, name string) string {
	aboutMemory := name == "memory" || name == "out_of_memory"
	switch {
	case p.Hub == 0:
	case name == "hot_shard":
		return " While the cluster is dense, no shard splits because of load."
	case aboutMemory && p.SpreadsAt() > 0:
		return fmt.Sprintf(" The cluster is dense, and begins to use its other nodes when the hub is %d%% full.",
			placement.SpreadPercent)
	case aboutMemory && p.Is(placement.SetDense):
		return " The cluster is dense, so other nodes take over keys only if you set placement to sparse, or if " +
			"there is a larger node for the hub and for each of its replicas."
	case aboutMemory && p.Is(placement.NoRoom), name == "disk":
		return " The cluster is dense, so other nodes take over keys only if you set placement to sparse."
	}
	return ""
}
