package health

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// underReplicated returns the available shards that lack replicas.
func underReplicated(st *control.ClusterStatus) (shards []*control.ShardStatus) {
	for i := range st.Shards {
		if s := &st.Shards[i]; s.Up && s.UnderReplicated {
			shards = append(shards, s)
		}
	}
	return shards
}

// primariesOf returns the nodes that serve the given shards.
func primariesOf(st *control.ClusterStatus, shards []*control.ShardStatus) []*control.NodeStatus {
	return selectNodes(st, func(n *control.NodeStatus) bool {
		return slices.ContainsFunc(shards, func(s *control.ShardStatus) bool { return s.Primary == n.Number })
	})
}

// checkUnderReplicated reports shards that lack in-sync replicas. Two cases are reported elsewhere: shards that are
// waiting for a node to restart (checkRestartingNodes), and a cluster without a second node (checkNodeCount).
func checkUnderReplicated(c *Cluster) *Finding {
	st := c.Status
	shards := underReplicated(st)
	if slices.ContainsFunc(st.Nodes, func(n control.NodeStatus) bool { return n.Restarting }) {
		shards = slices.DeleteFunc(shards, func(s *control.ShardStatus) bool { return len(s.Syncing) == 0 })
	}
	if len(shards) == 0 || dataNodeCount(st)-len(leavingNodes(st)) < 2 {
		return nil
	}
	are, have, failure := "They are", "They have", "If their primary failed now, they"
	if len(shards) == 1 {
		are, have, failure = "It is", "It has", "If its primary failed now, it"
	}
	risk := have + " an in-sync replica, but fewer than the replication factor requires."
	if st.ReplicationFactor < 3 ||
		slices.ContainsFunc(shards, func(s *control.ShardStatus) bool { return len(s.InSync) == 0 }) {
		risk = failure + " could become unavailable or lose writes."
	}
	primaries := primariesOf(st, shards)
	return warning("under_replicated", countIs(len(shards), "shard")+" under-replicated.",
		are+" served by "+namesOrCount(primaries)+". "+risk+" "+replicationAdvice(c, shards)).about(primaries...)
}

// replicationAdvice names the most likely cause of under-replication, and says what to do about it.
func replicationAdvice(c *Cluster, shards []*control.ShardStatus) string {
	const automatic = "Re-replication is automatic; do not stop any node until it finishes."
	st := c.Status
	fullDisks := c.nodesReporting(func(v *stats.Vitals) bool { return v.DiskFull })
	tooSmall := c.crowdedReplicas(shards)
	switch failed, unreported := unresponsiveNodes(st), c.unreportedNodes(); {
	case len(c.partitions()) > 0:
		return "A primary cannot sync a replica that it cannot reach; do not stop any node until the partition is " +
			"resolved."
	case len(failed) > 0 && len(upDataNodes(st)) < 2:
		return "No other node is up to hold a replica. " + restartOrAdd(failed)
	case len(unreported) > 0 && len(c.Nodes) > 0:
		return "There is no recent report from " + joinNames(unreported) + ", which may have just failed. " + automatic
	case len(fullDisks) > 0:
		return "Free up disk space on " + joinNames(fullDisks) + ", and do not stop any node until re-replication " +
			"finishes."
	case withoutRoom(shards) > 0:
		return "No node has room for the missing replicas of " + Plural(strconv.Itoa(withoutRoom(shards)), "shard") +
			". " + restartOrAdd(failed) + " Alternatively, raise maxmemory or delete keys. Do not stop any node " +
			"until re-replication finishes."
	case len(tooSmall) > 0:
		return "Re-replication is waiting, probably because the replicas do not fit within maxmemory on " +
			joinNames(tooSmall) + ". " + restartOrAdd(failed) + " Alternatively, raise maxmemory. Do not stop any " +
			"node until re-replication finishes."
	case len(failed) > 0:
		return namesAre(failed) + " not responding. " + automatic
	}
	return automatic
}

// restartOrAdd says how to get another node. It does not advise restarting a failed node whose shards would be emptied,
// or one that is waiting for its disk and rejoins by itself.
func restartOrAdd(failed []*control.NodeStatus) string {
	safe := slices.DeleteFunc(slices.Clone(failed), func(n *control.NodeStatus) bool {
		return n.Shards > 0 && !n.OnDisk || stoppedForDisk(n)
	})
	if len(safe) > 0 {
		return "Restart " + joinNames(safe) + ", or add a node."
	}
	if i := slices.IndexFunc(failed, stoppedForDisk); i >= 0 {
		return "Free up space on the disk of " + DisplayName(failed[i]) + " or repair it, or add a node."
	}
	return "Add a node."
}

// checkNodeCount reports a cluster that has too few data nodes for its replication factor, once the nodes that are
// leaving have gone. A cluster of one node is exempt, because that is how every cluster starts.
func checkNodeCount(c *Cluster) *Finding {
	st := c.Status
	leaving := leavingNodes(st)
	staying := dataNodeCount(st) - len(leaving)
	if dataNodeCount(st) < 2 || staying == 0 || staying >= st.ReplicationFactor {
		return nil
	}
	f := warning("too_few_nodes", fmt.Sprintf("The replication factor is %d, but only %s can hold data.",
		st.ReplicationFactor, Plural(strconv.Itoa(staying), "node")), "")
	if len(leaving) > 0 {
		f.Detail = namesAre(leaving) + " leaving the cluster. "
	}
	if staying == 1 {
		f.Detail += "No shard can have a replica, so if the remaining node fails, all keys become unavailable or " +
			"are lost."
	} else {
		f.Detail += fmt.Sprintf("Each shard is stored on at most %d nodes. If you lower the factor, keep "+
			"min-replicas-to-write below %d, or stopping a node will interrupt writes.", staying, staying-1)
		f.withAction("Lower the replication factor", "CONFIG SET replication-factor "+strconv.Itoa(staying))
	}
	f.Detail += " Add " + Plural(strconv.Itoa(st.ReplicationFactor-staying), "node")
	if len(leaving) > 0 {
		f.Detail += ", or restart a drained node to return it to service"
	}
	f.Detail += "."
	return f
}

// checkShardCount reports a cluster with more data nodes than shards, unless it is still rebalancing.
func checkShardCount(c *Cluster) *Finding {
	shards, nodes := len(c.Status.Shards), dataNodeCount(c.Status)
	if shards == 0 || nodes <= shards || len(c.Status.Planned)+len(c.Status.Moves) > 0 {
		return nil
	}
	return &Finding{
		Name: "too_few_shards", Level: Warn,
		Summary: fmt.Sprintf("There are more nodes than shards: %d of %d nodes cannot be the primary of any shard.",
			nodes-shards, nodes),
		Detail: "Shards split automatically only while auto-split is on and all nodes are up. Turn it on with " +
			"CONFIG SET auto-split yes, or split shards one by one, as in TROUPE SPLIT 0.",
	}
}
