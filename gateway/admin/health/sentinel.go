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
func SentinelEvents(before, d *topology.Topology) (all []Message) {
	if before.Epoch == d.Epoch || before.ClusterID != d.ClusterID {
		return nil
	}
	publish := func(m *topology.Member, channels ...string) {
		for _, c := range channels {
			all = append(all, Message{c, fmt.Sprintf("master %s %s %d", m.Name, m.Host, m.ClientPort)})
		}
	}
	for i := range d.Members {
		m := &d.Members[i]
		was := before.Member(m.Number)
		if was == nil {
			continue
		}
		if was.State != topology.Down && m.State == topology.Down {
			publish(m, "+sdown", "+odown")
		}
		for _, t := range d.Failovers {
			if to := d.Member(t.To); t.From == m.Number && to != nil && !slices.Contains(before.Failovers, t) {
				publish(was, "+failover-end")
				all = append(all, Message{"+switch-master",
					fmt.Sprintf("%s %s %d %s %d", was.Name, was.Host, was.ClientPort, to.Host, to.ClientPort)})
			}
		}
		if restarted(was, m) {
			publish(m, "+reboot")
		}
		if was.State == topology.Down && m.State != topology.Down {
			publish(m, "-sdown", "-odown")
		}
	}
	return all
}
