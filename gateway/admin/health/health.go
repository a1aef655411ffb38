package health

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

// Level is the severity of a finding.
type Level string

// The levels. See severityRank for their order.
const (
	OK       Level = "ok"
	Unused   Level = "unused"   // healthy, and still empty
	Silenced Level = "silenced" // a warning that an operator has silenced
	Warn     Level = "warn"     // all clients are served, but redundancy is reduced or action is needed
	Critical Level = "critical" // some clients are not being served, or data was lost
)

var severityRank = map[Level]int{Silenced: -1, OK: 0, Unused: 0, Warn: 1, Critical: 2}

// Finding is the result of a health check.
type Finding struct {
	Name    string   `json:"name"` // a stable identifier, independent of the wording
	Level   Level    `json:"level"`
	Summary string   `json:"summary"` // what happened
	Detail  string   `json:"detail"`  // the impact, and what to do; shell commands are in backticks
	Actions []Action `json:"actions,omitempty"`
	Key     string   `json:"key,omitempty"` // the key named in Detail, so that it can be redacted
	// Reasons holds stable identifiers for the causes that Detail describes, if the finding can have several. An alert
	// is reported again when they change, because the advice changes with them.
	Reasons []string `json:"reasons,omitempty"`
	// Nodes holds the names of the nodes that the finding is about. It is empty for a cluster-wide finding.
	Nodes []string `json:"nodes,omitempty"`
	// Runbook is the address of the procedure for an alert. It is empty if the finding is not a problem.
	Runbook string `json:"runbook_url,omitempty"`
}

// RunbookURL returns the address of the procedure for the alert with the given name.
func RunbookURL(name string) string { return suggest.GuidesURL + "monitoring.md#" + name }

// Action is a command that a finding suggests.
type Action struct {
	Label string `json:"label"` // what the command does, as the text of a button
	Redis string `json:"redis"` // the Redis command
	// Shell is the equivalent shell command, with the options to connect to the cluster. Evaluate sets it.
	Shell string `json:"shell"`
}

// Advice returns the finding's detail, followed by one line for each action and one for the runbook.
func (f *Finding) Advice() string {
	text := f.Detail
	for _, a := range f.Actions {
		text += fmt.Sprintf("\n%s: `%s`.", a.Label, a.Shell)
	}
	if f.Runbook != "" {
		text += "\nRunbook: " + f.Runbook
	}
	return text
}

// Cluster is the input to the health checks.
type Cluster struct {
	Status  *control.ClusterStatus
	Nodes   []stats.NodeReport // the nodes that have reported recently
	Stalled string             // the name of a task that has made no progress for a minute, if any
	Now     int64              // Unix milliseconds
	// Target is the node to connect to in any suggested command.
	Target suggest.Target
}

// Evaluate runs all checks and returns the findings, most severe first. The result is never empty, and its first
// finding serves as the summary of the cluster's state.
func Evaluate(c *Cluster) []Finding {
	var findings []Finding
	for _, check := range checks {
		if f := check(c); f != nil {
			if f.Level == Warn || f.Level == Critical {
				f.Runbook = RunbookURL(f.Name)
			}
			if f.Level == Warn && c.silenced(f.Name) {
				f.Level = Silenced
			}
			findings = append(findings, *f)
		}
	}
	if !slices.ContainsFunc(findings, func(f Finding) bool { return f.Level != Silenced }) {
		first := healthyFinding(c)
		if len(findings) > 0 {
			first = Finding{Name: "healthy", Level: OK, Summary: "All data is available. There are no new alerts.",
				Detail: countIs(len(findings), "alert") + " silenced."}
		}
		findings = append(findings, first)
	}
	for i := range findings {
		f := &findings[i]
		f.Detail = c.Target.Complete(f.Detail) + denseCaveat(&c.Status.Placement, f.Name)
		slices.Sort(f.Nodes)
		f.Nodes = slices.Compact(f.Nodes)
		for j := range f.Actions {
			f.Actions[j].Shell = c.Target.Shell(f.Actions[j].Redis)
		}
	}
	slices.SortStableFunc(findings, func(a, b Finding) int {
		return cmp.Compare(severityRank[b.Level], severityRank[a.Level])
	})
	return findings
}

// merge combines two findings that the same check produced for different nodes, and returns the result. It modifies f
// and drops the other finding's actions. Either finding may be nil. A check must yield at most one finding, because
// alerts and silences are identified by the finding's name.
func (f *Finding) merge(other *Finding) *Finding {
	if f == nil || other == nil {
		return cmp.Or(f, other)
	}
	if !strings.Contains(f.Summary, other.Summary) {
		f.Summary += " " + other.Summary
	}
	// Drop a detail that names another key. The console redacts by Finding.Key, which can hold only one key.
	if other.Key == "" && !strings.Contains(f.Detail, other.Detail) {
		f.Detail += " " + other.Detail
	}
	if severityRank[other.Level] > severityRank[f.Level] {
		f.Level = other.Level
	}
	f.Nodes = append(f.Nodes, other.Nodes...)
	return f
}

// about adds nodes to those that the finding is about.
func (f *Finding) about(nodes ...*control.NodeStatus) *Finding {
	for _, n := range nodes {
		f.Nodes = append(f.Nodes, DisplayName(n))
	}
	return f
}

// withAction adds a suggested Redis command.
func (f *Finding) withAction(label, command string) *Finding {
	f.Actions = append(f.Actions, Action{Label: label, Redis: command})
	return f
}

// checks lists the health checks. Findings of equal severity are shown in this order.
var checks = []func(*Cluster) *Finding{
	checkQuorum, checkWaitingNodes, checkStalledNodes, checkUnavailableShards, checkPartitions,
	checkDataLoss, perNode(checkSecondCluster), checkDisks,
	checkOutOfMemory, perNode(checkMinReplicas), perNode(checkShardCapacity), checkDownNodes, checkRestartingNodes,
	checkSlowNodes, perNode(checkAdministrator), perNode(checkConfiguredUsers),
	checkUnderReplicated, checkNodeCount, checkEphemeralNodes, perNode(checkLastSave),
	checkBackup, checkBackupDamage, checkBackupSpace,
	checkUnloadedSnapshots, checkHubMemory, checkMemoryPressure, checkSpareMemory,
	checkHubLoad, checkHotKey, checkHotShard, perNode(checkLatency),
	perNode(checkClients), perNode(checkOutputBuffers), perNode(checkDiskUsage), perNode(checkFsyncTime),
	perNode(checkCertificate), perNode(checkLargeKey), checkStalledTasks, perNode(checkPanics), checkShardCount,
	checkClocks, checkVersions, checkImport, checkStandby, perNode(checkHandshakes), perNode(checkCredentials),
	checkRotation, checkHotSlot, perNode(checkLargeSlot), checkKeyPattern, checkZones, checkSettings,
}

// report returns the stats of a node, or nil if it has not reported recently.
func (c *Cluster) report(number topology.MemberNumber) *stats.NodeReport {
	for i := range c.Nodes {
		if c.Nodes[i].Number == int(number) {
			return &c.Nodes[i]
		}
	}
	return nil
}

// nodesReporting returns the nodes whose vitals satisfy match.
func (c *Cluster) nodesReporting(match func(*stats.Vitals) bool) []*control.NodeStatus {
	return selectNodes(c.Status, func(n *control.NodeStatus) bool {
		report := c.report(n.Number)
		return report != nil && match(&report.Vitals)
	})
}

// unreportedNodes returns the data nodes that the catalog considers up, but that have not reported recently.
func (c *Cluster) unreportedNodes() []*control.NodeStatus {
	return slices.DeleteFunc(upDataNodes(c.Status), func(n *control.NodeStatus) bool {
		return c.report(n.Number) != nil
	})
}

// silenced reports whether the alert-silence setting has an unexpired entry for the named finding. An entry has the
// form name:expiry, where the expiry is in Unix seconds.
func (c *Cluster) silenced(name string) bool {
	if len(c.Nodes) == 0 {
		return false
	}
	return slices.ContainsFunc(strings.Fields(c.Nodes[0].Vitals.AlertSilence), func(entry string) bool {
		expiryText, matches := strings.CutPrefix(entry, name+":")
		until, err := strconv.ParseInt(expiryText, 10, 64)
		return matches && err == nil && c.Now/1000 < until
	})
}
