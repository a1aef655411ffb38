package audit

import (
	"net"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
)

// MembersChanged records the nodes that have joined or left the cluster between two topologies. Every node does so,
// because no client requests these changes, and the log of the node that joins or leaves may be out of reach.
func (l *Log) MembersChanged(prev, next *topology.Topology) {
	l.recordMissing("node-left", prev, next)
	l.recordMissing("node-joined", next, prev)
}

// recordMissing records each member of topo that other lacks.
func (l *Log) recordMissing(action string, topo, other *topology.Topology) {
	for i := range topo.Members {
		m := &topo.Members[i]
		if same := other.Member(m.Number); same == nil || same.ID != m.ID {
			addr := net.JoinHostPort(m.Host, strconv.Itoa(m.ClientPort))
			l.Record(Entry{Action: action, Args: []string{m.Name, addr}})
		}
	}
}
