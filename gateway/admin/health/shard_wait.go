package health

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/gateway/control"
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
	st := c.Status
	if candidates := promotionCandidates(st, n); candidates != "" {
		return shardWait{reason: "failing_over", advice: candidates + " has an in-sync replica and will take over " +
			"shortly. No action is needed: commands wait, and no data is lost."}
	}
	if restored := st.Node(n.StoredAt); restored != nil {
		return waitWithRestoredReplica(c, n, restored)
	}
	down := selectNodes(st, func(r *control.NodeStatus) bool {
		return slices.Contains(n.InSync, r.Number) || slices.Contains(n.DownReplicas, r.Number)
	})
	wait := waitWithoutReplica(st, n)
	if len(down) > 0 {
		wait = waitWithDownReplicas(n, down)
	}
	wait.advice = "Its shards wait without a time limit. " + wait.advice
	return wait
}

// waitWithRestoredReplica explains the wait for n while restored has restarted with an in-sync replica of its shards.
func waitWithRestoredReplica(c *Cluster, n, restored *control.NodeStatus) shardWait {
	name, when := DisplayName(n), "after replace-after seconds"
	if len(c.Nodes) > 0 {
		delay := catalog.RestoredReplicaDelay(int64(c.Nodes[0].Vitals.ReplaceAfter))
		when = "in about " + FormatSeconds(max(1, delay-(c.Now-restored.Since)/1000)) + " (replace-after)"
	}
	choices := "No data is lost, whether you wait, restart " + name + " or remove it."
	if dependents := c.Status.DependentsOf(n); len(dependents) > 0 {
		choices = "Its own shards lose nothing, but restart it instead of removing it, because its disk may have the " +
			"last replica of " + joinWords(dependents) + "."
	}
	return shardWait{
		reason: "awaiting_primary",
		advice: fmt.Sprintf("%s has restarted with an in-sync replica of its data, and takes over %s unless %s "+
			"returns first. %s", DisplayName(restored), when, name, choices),
		removal: "Remove " + name + " and use the on-disk replica now",
	}
}

// waitWithDownReplicas explains the wait for n while its in-sync replicas are not responding either.
func waitWithDownReplicas(n *control.NodeStatus, replicas []*control.NodeStatus) shardWait {
	name, shards := DisplayName(n), Plural(strconv.Itoa(n.Shards), "shard")
	wait := shardWait{reason: "awaiting_primary_or_replica"}
	switch {
	case len(n.DownReplicas) == 0 && n.OnDisk:
		wait.advice = "Its replicas are not responding either. " + restartAdvice(n)
	case len(n.DownReplicas) == 0:
		wait.advice = "Its replicas are not responding either. Bring one of them back before you restart or remove " +
			name + ", because its data is not on disk."
	case n.OnDisk:
		wait.advice = fmt.Sprintf("%s If that disk is permanently lost, do not remove %s yet. First restart %s, whose "+
			"disk may have a replica that can take over. If that disk is lost too, removing %[2]s empties its %[4]s.",
			restartAdvice(n), name, joinNames(replicas), shards)
	default:
		wait.advice = fmt.Sprintf("It is not persistent, so do not remove it yet. First restart %s, whose disk may "+
			"have a replica that can take over. If that disk is lost, removing %s empties its %s.",
			joinNames(replicas), name, shards)
	}
	return wait
}

// waitWithoutReplica explains the wait for n if no in-sync replica holds all of its shards.
func waitWithoutReplica(st *control.ClusterStatus, n *control.NodeStatus) shardWait {
	name, shards := DisplayName(n), Plural(strconv.Itoa(n.Shards), "shard")
	wait := shardWait{reason: "no_replica", removal: "Remove " + name + " and lose all keys in its " + shards}
	stale := st.Node(n.StaleAt)
	if stale != nil {
		wait = shardWait{reason: "stale_replica", removal: "Remove " + name + " and lose its latest writes"}
	}
	switch {
	case stale != nil && n.OnDisk:
		wait.advice = fmt.Sprintf("%s Removing it instead promotes a stale replica on %s, which lacks the latest "+
			"writes.", restartAdvice(n), DisplayName(stale))
	case stale != nil:
		wait.advice = fmt.Sprintf("%s has a stale replica, which lacks the latest writes. That replica is promoted "+
			"when %s is restarted or removed.", DisplayName(stale), name)
	case n.OnDisk && st.ReplicationFactor > 1:
		wait.advice = restartAdvice(n) + " Remove it only if that disk is permanently lost, because removing it can " +
			"empty its " + shards + ". A failover needs a replica that has all of them, and there is none."
		wait.removal = "Remove " + name + " and lose the keys that no running replica has"
	case n.OnDisk:
		wait.advice = restartAdvice(n) + " Remove it only if that disk is permanently lost, because removing it " +
			"empties its " + shards + "."
	default:
		wait.advice = "Its data has no replica and is not on disk, so restarting or removing it empties its " +
			shards + "."
		if st.Ephemeral(n) {
			wait.advice += " If it saved a dump.rdb when it stopped, load that afterwards with " +
				"`troupe import --merge FILE`."
		}
	}
	return wait
}

func restartAdvice(n *control.NodeStatus) string {
	return "Restart " + DisplayName(n) + ": its data is on its disk and will be recovered."
}
