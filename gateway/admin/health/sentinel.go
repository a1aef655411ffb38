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
		for _, failover := range after.Failovers {
			if to := after.Member(failover.To); failover.From == m.Number && to != nil &&
				!slices.Contains(before.Failovers, failover) {
				publish(prev, "+failover-end")
				messages = append(messages, Message{"+switch-master",
					fmt.Sprintf("%s %s %d %s %d", prev.Name, prev.Host, prev.ClientPort, to.Host, to.ClientPort)})
			}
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
