package console

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/keyspace"
)

// question asks the user to confirm an irreversible command.
type question struct {
	Title  string `json:"title"`  // names what the command destroys
	Detail string `json:"detail"` // the consequences, and a safe alternative if there is one
	Action string `json:"action"` // the label of the button
}

// about returns a copy of q that also identifies the cluster, because the user may have opened the wrong console.
func (q question) about(st *control.ClusterStatus) *question {
	size := "an unknown number of keys"
	if keys := st.TotalKeys(); keys != control.Unknown {
		size = health.Plural(health.FormatCount(keys), "key") + " at the last count"
	}
	q.Detail += fmt.Sprintf(" This is cluster %q, with %s.", cmp.Or(st.Name, "troupe"), size)
	return &q
}

// questionFor returns the question that must be answered before a command runs, or nil if it needs none. Typed commands
// on keys need none, because they name what they change. FLUSHALL and FLUSHDB have confirmFlush instead.
func (c *Console) questionFor(ctx context.Context, req *runRequest, info *command.Info, args [][]byte) *question {
	name := info.FullName
	if len(args) > 2 && (name == "troupe|import" || name == "troupe|standby" || name == "troupe|backup") {
		name += "|" + strings.ToLower(string(args[2]))
	}
	if (name == "replicaof" || name == "slaveof") && strings.EqualFold(joinArgs(args, 1), "no one") {
		return nil
	}
	switch operands := joinArgs(args, 2); name {
	case "troupe|remove":
		return removalQuestion(c.watcher.status(ctx), string(args[min(2, len(args)-1)]))
	case "troupe|import|start", "troupe|import|files", "troupe|standby|start", "troupe|standby|reset", "replicaof",
		"slaveof":
		return &question{"Replace " + c.describeKeys(*req, 0, keyspace.Databases-1) + " in all databases?",
			"The cluster's data is replaced with that of the source, and clients cannot write in the meantime. To " +
				"keep a copy, run `troupe backup FILE` first.", "Replace the data"}
	case "troupe|drain":
		return &question{"Take " + operands + " out of service?", "Its shards and replicas move to the other nodes, " +
			"which must have the memory for them and be at least as many as the replication factor. Only a restart " +
			"of the node undoes that.", "Drain"}
	case "acl|setuser":
		return userQuestion(req.user.Name, string(args[2]), args[3:])
	case "function|load":
		if len(args) > 3 { // The only option is REPLACE.
			return &question{"Replace the function library of the same name?", keepLibraries, "Replace"}
		}
	case "acl|deluser":
		return &question{"Delete the user " + operands + "?", "Its passwords and permissions are deleted, and its " +
			"clients are disconnected. Disabling a user can be undone instead.", "Delete"}
	case "function|delete":
		return &question{"Delete the function library " + operands + "?", keepLibraries, "Delete"}
	case "function|restore":
		if policy := strings.ToLower(joinArgs(args, 3)); policy == "flush" || policy == "replace" {
			return &question{"Replace the existing function libraries?", keepLibraries, "Replace"}
		}
	case "swapdb":
		return &question{"Swap the databases " + joinArgs(args, 1) + "?",
			"Their clients see the keys of the other database at once, until you swap them again.", "Swap"}
	case "client|kill":
		return &question{"Disconnect the clients that match " + operands + "?",
			"They lose their open transactions, and the replies to the commands that they have sent.", "Disconnect"}
	}
	return fixedQuestions[name]
}

const keepLibraries = "To keep a copy of the code, run `FUNCTION LIST WITHCODE` first."

// fixedQuestions holds the questions that do not depend on arguments, by the full name of their command.
var fixedQuestions = map[string]*question{
	"function|flush": {"Delete all function libraries?", keepLibraries, "Delete"},
	"shutdown": {"Shut down the node that serves this console?", "The console cannot start it again. Keys that are " +
		"only in its memory are lost, unless it can hand them to another node.", "Shut down"},
	"troupe|stop": {"Stop all nodes?", "The console cannot start them again. A node without `--dir` loses its keys.",
		"Stop the cluster"},
	"troupe|split": {"Split the shard?", "No data is lost, but shards can never be merged. Moving the shard to " +
		"another node can be undone instead.", "Split"},
	"troupe|recover": {"Give up the nodes that are missing?", "They can never rejoin with their data, and writes " +
		"that only they have are lost. If they can still be started, do that instead.", "Recover without them"},
	"troupe|resume": {"Give up the writes that only the missing replica has?", "If that replica can still be " +
		"started, do that instead.", "Resume"},
	"troupe|standby|promote": {"Stop following the source cluster?", "This cluster becomes writable, and never gets " +
		"the source's later writes. Unless this is a DRILL, the source refuses writes from then on.", "Promote"},
	"troupe|backup|take-over": {"Take the archive from the other cluster?", "Its backups stop, and the newest " +
		"restore point will have only the keys of this cluster.", "Take over"},
	"troupe|backup|prune": {"Delete old restore points?", "They cannot be brought back.", "Delete them"},
	"troupe|backup|allow-writes": {"Accept writes although the standby has been promoted?", "Both clusters then " +
		"accept writes, and their data diverges.", "Allow writes"},
}

// userQuestion returns the question for ACL SETUSER, or nil if the rules only grant something or disable another user.
func userQuestion(self, name string, rules [][]byte) *question {
	for _, text := range rules {
		rule := strings.ToLower(string(text))
		removes := strings.IndexAny(rule, "-<!") == 0 || strings.HasPrefix(rule, "reset") ||
			slices.Contains([]string{"nopass", "nocommands", "clearselectors"}, rule)
		if removes || rule == "off" && name == self {
			q := &question{fmt.Sprintf("Remove passwords or permissions of the user %.200s?", name),
				"Its clients can be refused or disconnected. `ACL GETUSER` shows what it has now.", "Change the user"}
			if name == self {
				q.Detail += " You are logged in as this user, so you can lock yourself out."
			}
			return q
		}
	}
	return nil
}

// joinArgs returns the arguments from the given index on, for a message.
func joinArgs(args [][]byte, from int) string {
	var words []string
	for _, arg := range args[min(from, len(args)):] {
		words = append(words, string(arg))
	}
	return fmt.Sprintf("%.200s", strings.Join(words, " "))
}

// removalQuestion returns the question for TROUPE REMOVE, which itself demands the argument YES if keys would be lost.
func removalQuestion(st *control.ClusterStatus, name string) *question {
	q := &question{Title: fmt.Sprintf("Permanently remove %.200s?", name), Action: "Remove the node"}
	const restartAdvice = "If it can be started again, do that instead."
	i := slices.IndexFunc(st.Nodes, func(n control.NodeStatus) bool { return n.Name == name })
	if i < 0 { // The argument may be an ID, an address or a prefix.
		q.Detail = "Any keys that only this node has are lost. " + restartAdvice
		return q
	}
	n := &st.Nodes[i]
	if n.State == topology.Up.String() {
		q.Detail = "It is up, so the cluster will refuse. Drain it, and then stop it."
		return q
	}
	q.Detail = "Its data directory can never be used again. "
	if f := st.FallbackOf(n); f.AtRisk() > 0 {
		q.Title = fmt.Sprintf("Permanently remove %s, and lose the keys of %s?", name, n.ShareOfShards(f.AtRisk()))
	}
	if loss := st.RemovalLoss(n); loss != "" {
		q.Detail += loss + " "
	}
	q.Detail += cmp.Or(st.BeforeRemoval(n), restartAdvice)
	return q
}
