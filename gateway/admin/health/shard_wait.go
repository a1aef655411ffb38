package health

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/gateway/node/control"
)

// shardWait explains why the shards of an unresponsive primary are unavailable.
type shardWait struct {
	reason string // an element of Finding.Reasons
	advice string // what ends the wait, and what each choice would lose
	// removal is the label of the action that removes the primary, or "" if the operator should not consider that.
	removal string
}

// waitFor returns the shardWait of the unresponsive primary n.
func waitFor(c *Cluster, n *control.NodeStatus) shardWait {
	f := c.Status.FallbackOf(n)
	var wait shardWait
	switch {
	case f.AtRisk() == 0 && f.Restored.Shards > 0:
		return waitWithRestoredReplicas(c, n, f.Restored.Nodes)
	case f.AtRisk() == 0:
		return shardWait{reason: "failing_over", advice: "Its in-sync replicas on " + namesOrCount(f.InSync.Nodes) +
			" will take over shortly. No action is needed: commands wait, and no data is lost."}
	case len(f.Down)+len(f.Unreachable) > 0:
		wait = waitWithDownReplicas(n, &f)
	default:
		wait = waitWithoutReplica(c.Status, n, &f)
	}
	if f.AtRisk() < n.Shards {
		wait.advice = "A failover needs a running in-sync replica of every shard, and there is none for " +
			n.ShareOfShards(f.AtRisk()) + ". " + wait.advice
	}
	wait.advice = "Its shards wait without a time limit. " + wait.advice
	return wait
}

// waitWithRestoredReplicas explains the wait for n while some of its shards have in-sync replicas only on nodes that
// have restarted.
func waitWithRestoredReplicas(c *Cluster, n *control.NodeStatus, restored []*control.NodeStatus) shardWait {
	name, when := DisplayName(n), "after replace-after seconds"
	latest := slices.MaxFunc(restored, func(a, b *control.NodeStatus) int { return cmp.Compare(a.Since, b.Since) })
	if len(c.Nodes) > 0 {
		delay := catalog.RestoredReplicaDelay(int64(c.Nodes[0].Vitals.ReplaceAfter))
		when = "in about " + FormatSeconds(max(1, delay-(c.Now-latest.Since)/1000)) + " (replace-after)"
	}
	choices := "No data is lost, whether you wait, restart " + name + " or remove it."
	if dependents := c.Status.DependentsOf(n); len(dependents) > 0 {
		choices = "Its own shards lose nothing, but restart it instead of removing it, because its disk may have the " +
			"last replica of " + joinWords(dependents) + "."
	}
	return shardWait{
		reason: "awaiting_primary",
		advice: fmt.Sprintf("In-sync replicas of its data have restarted on %s, and take over %s unless %s "+
			"returns first. %s", namesOrCount(restored), when, name, choices),
		removal: "Remove " + name + " and use the on-disk replica now",
	}
}

// waitWithDownReplicas explains the wait for n while its in-sync replicas are not responding either.
func waitWithDownReplicas(n *control.NodeStatus, f *control.Fallback) shardWait {
	name, loss, replicas := DisplayName(n), describeRemoval(n, f), slices.Concat(f.Down, f.Unreachable)
	wait := shardWait{reason: "awaiting_primary_or_replica"}
	switch {
	case len(f.Down) == 0 && n.OnDisk:
		wait.advice = "Its replicas are not responding either. " + restartAdvice(n)
	case len(f.Down) == 0:
		wait.advice = "Its replicas are not responding either. Bring one of them back before you restart or remove " +
			name + ", because its data is not on disk."
	case n.OnDisk:
		wait.advice = fmt.Sprintf("%s If that disk is permanently lost, do not remove %s yet. First restart %s, whose "+
			"disk may have a replica that can take over. If that disk is lost too, removing %[2]s %[4]s.",
			restartAdvice(n), name, joinNames(replicas), loss)
	default:
		wait.advice = fmt.Sprintf("It is not persistent, so do not remove it yet. First restart %s, whose disk may "+
			"have a replica that can take over. If that disk is lost, removing %s %s.",
			joinNames(replicas), name, loss)
	}
	return wait
}

// describeRemoval says what the loss of n's data would do to its shards, as the predicate of a sentence.
func describeRemoval(n *control.NodeStatus, f *control.Fallback) string {
	var effects []string
	if f.Empty > 0 {
		effects = append(effects, "empties "+n.ShareOfShards(f.Empty))
	}
	if f.Stale.Shards > 0 {
		effects = append(effects, "loses the latest writes to "+n.ShareOfShards(f.Stale.Shards))
	}
	return joinWords(effects)
}

// waitWithoutReplica explains the wait for n if some of its shards have no in-sync replica, not even on a stopped node.
func waitWithoutReplica(st *control.ClusterStatus, n *control.NodeStatus, f *control.Fallback) shardWait {
	name, loss := DisplayName(n), describeRemoval(n, f)
	wait := shardWait{
		reason: "no_replica", removal: "Remove " + name + " and lose all keys in " + n.ShareOfShards(f.Empty),
	}
	if f.Empty == 0 {
		wait = shardWait{reason: "stale_replica", removal: "Remove " + name + " and lose its latest writes"}
	} else if f.Stale.Shards > 0 {
		wait.removal += ", and other recent writes"
	}
	switch {
	case f.Empty == 0 && n.OnDisk:
		wait.advice = fmt.Sprintf("%s Removing it instead promotes a stale replica on %s, which lacks the latest "+
			"writes.", restartAdvice(n), namesOrCount(f.Stale.Nodes))
	case f.Empty == 0:
		wait.advice = fmt.Sprintf("There is a stale replica on %s, which lacks the latest writes. That replica is "+
			"promoted when %s is restarted or removed.", namesOrCount(f.Stale.Nodes), name)
	case n.OnDisk:
		wait.advice = restartAdvice(n) + " Remove it only if that disk is permanently lost, because removing it " +
			loss + "."
	default:
		wait.advice = "Its data has no replica and is not on disk, so restarting or removing it " + loss + "."
		if f.Empty < n.Shards {
			wait.advice = "Its data is not on disk, so restarting or removing it " + loss + "."
		}
		if st.Ephemeral(n) {
			wait.advice += " If it saved a dump.rdb when it stopped, load that afterwards with " +
				"`troupe restore --merge FILE`."
		}
	}
	return wait
}

// restartAdvice promises nothing, because the cluster knows only that n had its data on disk when it last responded.
func restartAdvice(n *control.NodeStatus) string {
	return "Restart " + DisplayName(n) + " with its own --dir, which recovers its data if that directory is intact. " +
		"If it is already running with an empty --dir, it waits for its name and recovers nothing; see its log."
}
