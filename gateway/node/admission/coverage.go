package admission

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/reply"
)

// Coverage holds the settings that say what a node serves while some shard's primary is marked down.
type Coverage struct {
	Required           bool // cluster-require-full-coverage
	AllowReads         bool // cluster-allow-reads-when-down
	AllowShardChannels bool // cluster-allow-pubsubshard-when-down
}

// Use is what a command does with the slots that it names.
type Use uint8

// These are the uses that Coverage distinguishes.
const (
	ReadsKeys Use = iota
	WritesKeys
	UsesShardChannels
)

const (
	errClusterDown     reply.Error = "CLUSTERDOWN The cluster is down"
	errClusterReadOnly reply.Error = "CLUSTERDOWN The cluster is down and only accepts read commands"
)

// hasShardDown reports whether the catalog has marked the primary of some shard down.
func hasShardDown(topo *topology.Topology) bool {
	for i := range topo.Members {
		m := &topo.Members[i]
		isPrimary := func(a topology.Assignment) bool { return a.Primary == m.Number }
		if m.State == topology.Down && slices.ContainsFunc(topo.Assignments, isPrimary) {
			return true
		}
	}
	return false
}

// LacksCoverage reports whether cluster-require-full-coverage currently restricts commands.
func (c *Controller) LacksCoverage(l *Limits) bool { return l.Coverage.Required && c.shardDown.Load() }

// Check returns the error for a command while LacksCoverage is true, or "" if the command may run nevertheless.
func (c Coverage) Check(use Use) reply.Error {
	switch {
	case use == ReadsKeys && c.AllowReads, use == UsesShardChannels && c.AllowShardChannels:
		return ""
	case use == WritesKeys && c.AllowReads:
		return errClusterReadOnly
	}
	return errClusterDown
}
