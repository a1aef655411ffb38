package health

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/figures"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/suggest"
)

// Level is how bad something is.
type Level string

// The levels, the worst last.
const (
	Well     Level = "ok"
	Fresh    Level = "open"     // all is well, and nobody has used it yet
	Silenced Level = "silenced" // it would be Warn, but somebody knows of it
	Warn     Level = "warn"     // all are answered, but something needs a person, or is less safe
	Bad      Level = "bad"      // some clients are not answered right now, or data was lost
)

var order = map[Level]int{Silenced: -1, Well: 0, Fresh: 0, Warn: 1, Bad: 2}

// Finding is something that a person should know.
type Finding struct {
	Name  string `json:"name"` // for programs: it stays, whatever the sentences say
	Level Level  `json:"level"`
	Say   string `json:"say"`            // one sentence
	Why   string `json:"why"`            // what it costs whom, and what happens next
	Cure  string `json:"cure"`           // a command that helps, as a client says it; "": none is needed
	Does  string `json:"does,omitempty"` // what that does, as a button says it
	// Command is Cure as a shell command, with the options that reach the cluster. Judge sets it.
	Command string `json:"command,omitempty"`
	Key     string `json:"key,omitempty"` // that Why or Cure names, for users who may not see it
}

// Cluster is what is judged.
type Cluster struct {
	Status  *session.ClusterStatus
	Nodes   []figures.Node // those that have answered lately
	Stalled string         // long work that has made no progress for a minute, "": there is none
	Now     int64          // Unix milliseconds
	// Target is the node that suggested commands connect to.
	Target suggest.Target
}

// Judge returns what there is to say, the worst first. The first says how the cluster is as a whole.
func Judge(c *Cluster) []Finding {
	var all []Finding
	for _, look := range checks {
		if f := look(c); f != nil {
			if f.Level == Warn && c.silenced(f.Name) {
				f.Level = Silenced
			}
			all = append(all, *f)
		}
	}
	if !slices.ContainsFunc(all, func(f Finding) bool { return f.Level != Silenced }) {
		first := well(c)
		if len(all) > 0 {
			first = Finding{Name: "well", Level: Well, Say: "All data is served. Nothing new needs you.", Why: are(len(all), "alert") + " silenced."}
		}
		all = append(all, first)
	}
	for i := range all {
		f := &all[i]
		if f.Why = c.Target.Complete(f.Why); f.Cure != "" {
			f.Command = c.Target.Shell(f.Cure)
		}
	}
	slices.SortStableFunc(all, func(a, b Finding) int { return cmp.Compare(order[b.Level], order[a.Level]) })
	return all
}

// merge adds to f what the same check has found on another node, and returns the result. Either may be nil. A check
// yields one finding at most, because alerts and silences are identified by the finding's name.
func (f *Finding) merge(other *Finding) *Finding {
	if f == nil || other == nil {
		return cmp.Or(f, other)
	}
	if !strings.Contains(f.Say, other.Say) {
		f.Say += " " + other.Say
	}
	// A finding names one key at most, because the console must hide that key from users who may not read it.
	if other.Key == "" && !strings.Contains(f.Why, other.Why) {
		f.Why += " " + other.Why
	}
	if order[other.Level] > order[f.Level] {
		f.Level = other.Level
	}
	return f
}

// suggestForget suggests the removal of a node, if the cluster would accept that: a node that is only unreachable
// cannot be removed yet. The first suggestion becomes the finding's cure. Later ones are returned as a sentence.
func (f *Finding) suggestForget(does string, n *session.NodeStatus) (sentence string) {
	switch {
	case n.State != directory.Down.String():
	case f.Cure == "":
		f.cured(does, "TROUPE FORGET "+Called(n))
	default:
		return fmt.Sprintf(" %s: `troupe cluster forget %s`.", does, Called(n))
	}
	return ""
}

// checks are in the order in which findings of one level are shown.
var checks = []func(*Cluster) *Finding{
	noQuorum, nodeStalled, unserved, wayCut, dataLost, ofNodes(diskFull), ofNodes(checkMinReplicas), ofNodes(shardCapacity), gone, checkRestartingNodes, heldOnce, ofNodes(saveFailed), ofNodes(snapshotNotLoaded), ofNodes(memory), hotKey, hotShard, ofNodes(slow), ofNodes(clients),
	ofNodes(unread), ofNodes(disk), ofNodes(slowDisk), ofNodes(certificate), ofNodes(bigKey), stalled, ofNodes(defects), fewShards, versions, importing,
}

// silenced tells whether the setting alert-silence names a finding, with a time that has not come.
func (c *Cluster) silenced(name string) bool {
	if len(c.Nodes) == 0 {
		return false
	}
	return slices.ContainsFunc(strings.Fields(c.Nodes[0].Vitals.Silence), func(word string) bool {
		at, named := strings.CutPrefix(word, name+":")
		until, err := strconv.ParseInt(at, 10, 64)
		return named && err == nil && c.Now/1000 < until
	})
}

func noQuorum(c *Cluster) *Finding {
	st := c.Status
	if self := st.Node(st.Self); st.Quorum || self != nil && self.Stall != "" && len(silent(st)) == 0 {
		return nil // A stalled node gives up its lease by itself, and nodeStalled reports that.
	}
	missing := names(silent(st))
	if missing == "" && st.Missing != nil {
		missing = strings.Join(st.Missing.Nodes, ", ")
	}
	const say = "This node has lost touch with most of the cluster."
	if missing == "" {
		return &Finding{Name: "no_quorum", Level: Bad, Say: say,
			Why: "It answers for no keys just now. No node is known to be gone: they elect a leader, or their machines have too much to do."}
	}
	return &Finding{
		Name: "no_quorum", Level: Bad, Say: say,
		Why:  "It answers for no keys until enough of the others are back: " + missing + ". If they are gone for good, the rest can go on without them.",
		Cure: "TROUPE RECOVER", Does: "Go on without them",
	}
}

func unserved(c *Cluster) *Finding {
	st, down := c.Status, 0
	for i := range st.Shards {
		if !st.Shards[i].Up && !c.cutOff(st.Shards[i].Primary) {
			down++
		}
	}
	if down == 0 || !st.Quorum {
		return nil
	}
	f := &Finding{Name: "shards_unserved", Level: Bad, Say: fmt.Sprintf("%d of %d shards do not answer.", down, len(st.Shards))}
	var why []string
	for _, n := range silent(st) {
		if n.Shards == 0 || c.cutOff(n.Number) {
			continue
		}
		since := Called(n) + " stopped answering" + ago(c, n) + "."
		switch {
		case promotionCandidates(st, n) != "":
			since += " " + promotionCandidates(st, n) + " takes over from its copy in a moment: there is nothing for you to do. Commands wait, and nothing is lost."
		case len(n.InSync) > 0:
			since += " No node that has a copy of its keys answers either."
		case st.Node(n.StoredAt) != nil:
			since += " Start it again. If it is lost, " + Called(st.Node(n.StoredAt)) + " has a copy of its keys on its disk."
			since += f.suggestForget("Go on with the copy", n)
		case n.OnDisk:
			since += " Start it again: its keys are on its disk, and come back with it."
			since += f.suggestForget("Give its keys up", n)
		case st.Node(n.StaleAt) != nil:
			since += " " + Called(st.Node(n.StaleAt)) + " has a stale replica, which lacks the latest writes. " +
				"It takes over when " + Called(n) + " is restarted or forgotten."
			since += f.suggestForget("Go on with the stale replica", n)
		default:
			since += " Its keys were only there."
			since += f.suggestForget("Go on without them", n)
		}
		why = append(why, since)
	}
	f.Why = strings.Join(why, " ")
	return f
}

// gone reports the nodes that do not answer and have no shards any more.
func gone(c *Cluster) *Finding {
	f := &Finding{Name: "node_gone", Level: Warn}
	var say, why []string
	for _, n := range silent(c.Status) {
		if n.Shards == 0 && !n.Restarting && c.Status.Quorum && !c.cutOff(n.Number) {
			say = append(say, Called(n)+" is gone.")
			why = append(why, Called(n)+" has not answered"+since(c, n)+
				". Start it again when you can, or let the others forget it."+f.suggestForget("Forget "+Called(n), n))
		}
	}
	if say == nil {
		return nil
	}
	if unserved(c) == nil {
		say = append(say, "All data is served.")
	}
	if needed(c.Status) != nil {
		why = append(why, "Until then one more failure may stop the cluster.")
	}
	f.Say, f.Why = strings.Join(say, " "), strings.Join(why, " ")
	return f
}

// rests is a node that was told to end, and has lent its shards until it is back.
func checkRestartingNodes(c *Cluster) *Finding {
	st := c.Status
	var f *Finding
	for i := range st.Nodes {
		if n := &st.Nodes[i]; n.Restarting && n.Shards == 0 && st.Quorum {
			f = f.merge(warning("node_rests", Called(n)+" was stopped, and keeps its place.",
				"Others serve its keys. Start it again: nobody gets copies in its place before replace-after seconds are over."))
		}
	}
	if f == nil {
		return nil
	}
	if unserved(c) == nil {
		f.Say += " All data is served."
	}
	if short := underReplicated(st, func(*session.NodeStatus) bool { return true }); short > 0 && st.ReplicationFactor > 1 {
		f.Why += fmt.Sprintf(" Until then %s held only once: stop no other node.", are(short, "shard"))
	}
	return f
}

// resting returns a node that rests, nil if none does.
func restartingNode(st *session.ClusterStatus) *session.NodeStatus {
	if i := slices.IndexFunc(st.Nodes, func(n session.NodeStatus) bool { return n.Restarting }); i >= 0 {
		return &st.Nodes[i]
	}
	return nil
}

// uncopied counts the shards that no copy could take over, of the owners that count.
func underReplicated(st *session.ClusterStatus, counts func(primary *session.NodeStatus) bool) (shards int) {
	for i := range st.Shards {
		if n := st.Node(st.Shards[i].Primary); n != nil && counts(n) && st.Shards[i].Up && (len(n.InSync) == 0 || st.Shards[i].Bare) {
			shards++
		}
	}
	return shards
}

// heldOnce are shards that lack copies which the cluster is to have, unless they wait for a node that rests.
func heldOnce(c *Cluster) *Finding {
	st := c.Status
	if st.ReplicationFactor < 2 || len(up(st)) < 2 {
		return nil
	}
	waits := restartingNode(st) != nil
	short := underReplicated(st, func(primary *session.NodeStatus) bool { return !waits || len(primary.Syncing) > 0 })
	if short == 0 {
		return nil
	}
	f := &Finding{
		Name: "held_once", Level: Warn, Say: fmt.Sprintf("%s held only once.", are(short, "shard")),
		Why: "If their node failed now, its latest changes would be lost. They are being copied, by themselves: stop no node before that is done. " +
			"A copy is made only where it fits into maxmemory: if this lasts, raise that, or add a node.",
	}
	if len(c.cuts()) > 0 {
		f.Why = "If their node failed now, its latest changes would be lost. A node that does not reach its partner cannot copy them: stop no node before the way is back."
	}
	return f
}

// fewShards are nodes that can get no shard.
func fewShards(c *Cluster) *Finding {
	shards, nodes := len(c.Status.Shards), keepers(c.Status)
	if shards == 0 || nodes <= shards {
		return nil
	}
	return &Finding{
		Name: "few_shards", Level: Warn, Say: fmt.Sprintf("There are more nodes than shards: %d of %d can serve no keys of their own.", nodes-shards, nodes),
		Why: "The number of shards never changes. Create a new cluster with a higher --shards, run `troupe backup DIR`, " +
			"and load the backup into the new cluster with `troupe restore DIR --host HOST --port PORT`.",
	}
}

// well says that nothing needs anybody.
func well(c *Cluster) Finding {
	st := c.Status
	shards, nodes := are(len(st.Shards), "shard"), keepers(st)
	f := Finding{Name: "well", Level: Well, Say: "All is well. Nothing needs you."}
	switch {
	case emptied(st) != "":
		f.Why = emptied(st) + " " + shards + " served by the others."
	case nodes < 2 && c.keys() == 0 && len(c.Nodes) > 0:
		return Finding{Name: "fresh", Level: Fresh, Say: "Ready, and still empty.",
			Why: "Connect any Redis client. One node alone holds everything once: start a second, and there are copies."}
	case nodes < 2:
		f.Why = shards + " served by one node. Start a second, and there are copies."
	case st.ReplicationFactor < 2:
		f.Why = fmt.Sprintf("%s served, on %d of %d nodes. Each key is held once: with copies any node may stop without loss.", shards, nodes, nodes)
		f.Cure, f.Does = "CONFIG SET copies 2", "Keep copies"
	case slices.ContainsFunc(st.Nodes, func(n session.NodeStatus) bool { return len(n.Syncing) > 0 }):
		f.Say = "All data is served. Nothing needs you."
		f.Why = fmt.Sprintf("%s served and copied, on %d of %d nodes. Further copies are still being filled: until then fewer nodes may fail than copies allows.", shards, nodes, nodes)
	case needed(st) != nil && len(st.Nodes) > 2:
		f.Why = fmt.Sprintf("%s served and copied, on %d of %d nodes. If %s stops, the rest waits for it, until more nodes have a vote: they get it by themselves.",
			shards, nodes, nodes, Called(needed(st)))
	case needed(st) != nil:
		f.Why = fmt.Sprintf("%s served and copied, on %d of %d nodes. If %s stops, the rest waits for it: start a third node, or a witness with `%s`, and any may stop.",
			shards, nodes, nodes, Called(needed(st)), st.JoinCommand+" --witness")
	default:
		f.Why = fmt.Sprintf("%s served and copied, on %d of %d nodes. Any one node may stop without loss.", shards, nodes, nodes)
	}
	return f
}

// emptied says which node has been drained, "" if none has.
func emptied(st *session.ClusterStatus) string {
	for i := range st.Nodes {
		if n := &st.Nodes[i]; n.State == directory.Leaving.String() && st.Emptied(n) {
			return Called(n) + " is empty: safe to switch off."
		}
	}
	return ""
}

func (c *Cluster) keys() (keys int64) {
	for i := range c.Nodes {
		for _, s := range c.Nodes[i].Shards {
			keys += s.Keys
		}
	}
	return keys
}

// needed returns a node without which no majority of the catalog's voters is left, nil if there is none.
func needed(st *session.ClusterStatus) *session.NodeStatus {
	var there []*session.NodeStatus
	for _, n := range st.Voters {
		if v := st.Node(n); v != nil && v.State == directory.Up.String() {
			there = append(there, v)
		}
	}
	if len(there) == 0 || len(there)-1 > len(st.Voters)/2 {
		return nil
	}
	return there[0]
}

// MayStop says whether a node may be switched off now, and why.
func MayStop(c *Cluster) (say, why string) {
	st := c.Status
	alive, bare := up(st), 0
	for _, n := range alive {
		if n.Shards > 0 && len(n.InSync) == 0 {
			bare++
		}
	}
	switch {
	case emptied(st) != "":
		return emptied(st), "The others serve all keys"
	case keepers(st) < 2:
		return "One node: nothing is copied.", "Start a second one"
	case len(c.cuts()) > 0:
		return "Stop no node now.", "Some do not reach each other"
	case len(alive) < keepers(st) || len(silent(st)) > 0:
		return "Stop no other node now.", "One is missing, or leaves"
	case st.ReplicationFactor < 2:
		return "Any node may be told to stop: it hands its keys over first.", "What a node had that crashes is lost without copies"
	case bare > 0:
		return "Stop no node now.", fmt.Sprintf("What %s lacks a copy, which is being made", has(bare))
	case needed(st) != nil:
		return "Do not switch off " + Called(needed(st)) + ".", "The rest would wait for it. Told to stop, it hands over first"
	}
	return "Any node may be stopped now.", ""
}

func has(nodes int) string {
	if nodes == 1 {
		return "one node has"
	}
	return fmt.Sprintf("%d nodes have", nodes)
}
