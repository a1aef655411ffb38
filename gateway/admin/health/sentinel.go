package health

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// Message is a pub/sub message.
type Message struct{ Channel, Text string }

// SentinelEvents returns the messages that Redis Sentinel would publish for the change between two topologies. Each
// node appears as a master under its own name.
func SentinelEvents(before, after *topology.Topology) (messages []Message) {
	if before.Epoch == after.Epoch || before.ClusterID != after.ClusterID {
		return nil
	}
	publish := func(m *topology.Member, channels ...string) {
		for _, c := range channels {
			messages = append(messages, Message{c, fmt.Sprintf("master %s %s %d", m.Name, m.Host, m.ClientPort)})
		}
	}
	for i := range after.Members {
		m := &after.Members[i]
		prev := before.Member(m.Number)
		if prev == nil {
			continue
		}
		if prev.State != topology.Down && m.State == topology.Down {
			publish(m, "+sdown", "+odown")
		}
		if to := mainSuccessor(before, after, m.Number); to != nil {
			publish(prev, "+failover-end")
			messages = append(messages, Message{"+switch-master",
				fmt.Sprintf("%s %s %d %s %d", prev.Name, prev.Host, prev.ClientPort, to.Host, to.ClientPort)})
		}
		if restarted(prev, m) {
			publish(m, "+reboot")
		}
		if prev.State == topology.Down && m.State != topology.Down {
			publish(m, "-sdown", "-odown")
		}
	}
	return messages
}

// mainSuccessor returns the member that has taken over the most shards of a failed member between two topologies, or
// nil if there was no such failover. Sentinel's clients expect a single new master, and any node can serve them.
func mainSuccessor(before, after *topology.Topology, failed topology.MemberNumber) (successor *topology.Member) {
	most := -1
	for _, failover := range after.Failovers {
		if to := after.Member(failover.To); failover.From == failed && to != nil && failover.Shards > most &&
			!slices.Contains(before.Failovers, failover) {
			successor, most = to, failover.Shards
		}
	}
	return successor
}
