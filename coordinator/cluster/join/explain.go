package join

import (
	"fmt"
	"strings"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// maxNames limits the number of awaited nodes that an explanation names.
const maxNames = 4

// Explain tells an operator which nodes a join waits for, what ends the wait, and what each outcome loses. The waiting
// node and the cluster's status show the same text. Unless the node is loading, the text does not change as time
// passes, so it can be logged once. flags, if not empty, direct the suggested command to another node.
func Explain(w *catalog.JoinWait, flags string) string {
	awaited, limit := listNames(w.For), w.Limit/1000
	switch {
	case w.Reason == catalog.Loading:
		return fmt.Sprintf("%s has loaded %s from its disk, and joins by itself when it has finished. Do not stop or "+
			"remove it. replace-after does not run while it gets further than any earlier attempt.", w.Node, w.Loaded)
	case w.Reason == catalog.HeldForLoad:
		return fmt.Sprintf("No data node is up, so %s waits for %s to finish loading, to learn whether the cluster "+
			"must roll back after a power failure. No action is needed.", w.Node, awaited)
	case w.Reason.AwaitsReplica():
		return explainReplicaWait(w, flags)
	case w.Reason == catalog.NameInUse:
		return fmt.Sprintf("A node named %s is running with an empty or different --dir, so it cannot serve the "+
			"shards of %s. Check that its volume is mounted, and restart it with the member's --dir. Only if that "+
			"disk is permanently lost, start all other nodes and run `troupe cluster remove %s`, which says what "+
			"would be lost.", w.Node, awaited, strings.TrimSpace(w.Node+" "+flags))
	case w.Reason == catalog.HeldForPeers:
		return fmt.Sprintf("No data node is up, so %s waits up to %d s for %s, to learn whether the whole cluster has "+
			"lost power. Start the missing nodes. If they have lost power, the cluster then rolls back by about two "+
			"seconds, and every transaction stays whole. After the limit, %[1]s joins without them, and a power "+
			"failure may leave transactions partially applied.", w.Node, limit, awaited)
	case len(w.For) == 0:
		return "The cluster has lost power, and is rolling back to its last recovery point before " + w.Node + " joins."
	}
	return fmt.Sprintf("A node has lost power and no data node is up, so %s waits up to %d s until the last processes "+
		"of %s are known to have ended, which normally takes a few seconds. The cluster then rolls back by about two "+
		"seconds, which keeps every transaction whole, unless every shard is back by then on a node that has not lost "+
		"power. If one of those processes is still running, repair its network, which avoids the rollback.",
		w.Node, limit, awaited)
}

func explainReplicaWait(w *catalog.JoinWait, flags string) string {
	awaited, shards := listNames(w.For), fmt.Sprint(w.Shards, " shards")
	if w.Shards == 1 {
		shards = "shard"
	}
	resume := fmt.Sprintf("`troupe cluster resume %s`", strings.TrimSpace(w.Node+" "+flags))
	cause, loss := "has a --dir that was repaired or is an older copy", "loses every write that its own disk lacks"
	switch w.Reason {
	case catalog.LostTailAwaitsReplica:
		return fmt.Sprintf("%s has lost power and may lack its last writes, so its %s cannot be served while it "+
			"waits up to %d s (replace-after) for the replica on %s. Start %[4]s, which keeps those writes unless it "+
			"has lost power too. After the limit, or at once with %s, %[1]s serves its own data, which loses the "+
			"writes that it had not synced.", w.Node, shards, w.Limit/1000, awaited, resume)
	case catalog.AwaitsStaleCopy:
		return fmt.Sprintf("%s has returned without some of its data, so its %s cannot be served while it waits, "+
			"without a time limit, for the best remaining copy on %s. Start %[3]s. Only if that disk is permanently "+
			"lost, or if the nodes wait for each other, run %s, which gives up that copy and can leave shards empty.",
			w.Node, shards, awaited, resume)
	case catalog.EmptyAwaitsReplica:
		cause, loss = "is not persistent and has restarted empty", "loses all keys in its "+shards
	}
	return fmt.Sprintf("%s %s, so its %s cannot be served while it waits, without a time limit, for the replica on "+
		"%s. Start %[4]s, which then takes over with the data on its disk. Only if that disk is permanently lost, run "+
		"%s, which %s.", w.Node, cause, shards, awaited, resume, loss)
}

// listNames joins names into an English list, such as "a, b and c".
func listNames(names []string) string {
	if len(names) > maxNames {
		names = append(names[:maxNames-1:maxNames-1], fmt.Sprint(len(names)-maxNames+1, " other nodes"))
	}
	if last := len(names) - 1; last > 0 {
		return strings.Join(names[:last], ", ") + " and " + names[last]
	}
	return strings.Join(names, "")
}
