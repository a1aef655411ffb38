package health

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// maxClockSkew is the difference between two nodes' clocks up to which each call has one time.
const maxClockSkew = time.Second

// checkClocks reports the two nodes whose clocks differ most. It uses the smallest difference that the reports allow,
// so a slow reply never raises the alert.
func checkClocks(c *Cluster) *Finding {
	if len(c.Nodes) < 2 {
		return nil
	}
	ahead := slices.MaxFunc(c.Nodes, func(a, b stats.NodeReport) int {
		return cmp.Compare(a.ClockOffset.Min, b.ClockOffset.Min)
	})
	behind := slices.MinFunc(c.Nodes, func(a, b stats.NodeReport) int {
		return cmp.Compare(a.ClockOffset.Max, b.ClockOffset.Max)
	})
	skew := time.Duration(ahead.ClockOffset.Min-behind.ClockOffset.Max) * time.Millisecond
	if skew <= maxClockSkew || ahead.Number == behind.Number {
		return nil
	}
	return &Finding{
		Name: "clock_skew", Level: Warn,
		Summary: fmt.Sprintf("The clock of %s is %v ahead of that of %s.",
			NameOf(c.Status, topology.MemberNumber(ahead.Number)), skew.Round(100*time.Millisecond),
			NameOf(c.Status, topology.MemberNumber(behind.Number))),
		Detail: "Keys can expire early or late by that much, so two clients may hold the same lock. " +
			"Synchronize the clocks of all machines, for example with NTP.",
	}
}
