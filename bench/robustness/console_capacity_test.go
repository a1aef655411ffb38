//go:build browser

package robustness

import (
	"os/exec"
	"testing"
)

// TestConsoleShowsCapacityAndRepair follows a cluster of unequal nodes through a failure that the others have no room
// to repair, and through the repair once they have.
func TestConsoleShowsCapacityAndRepair(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 3, "--replication-factor", "2")
	for i, size := range []string{"20mb", "100mb", "100mb"} {
		c.nodes[i].wrap = func(cmd *exec.Cmd) { cmd.Args = append(cmd.Args, "--maxmemory", size) }
	}
	c.start(c.nodes...)
	small, large, victim := c.nodes[0], c.nodes[1], c.nodes[2]
	c.await("the small node to get a small share", func() string {
		if st := large.mustStatus(); len(st.Voters) < 3 || len(st.Moves)+len(st.Planned) > 0 ||
			memberOf(st, small.name).Shards > len(st.Shards)/4 {
			return "the shards are still moving"
		}
		return ""
	})
	c.awaitInSync(large)
	populate(t, large, 250_000)
	large.expectCLI("status", 0, "more data before")

	page := openTab(t, large.consoleURL())
	page.open("cluster")
	page.awaitText("#banner", "The data would not fit without")
	page.awaitText(".card", "more data before")
	page.awaitText(".node-stats", "9% of capacity")
	page.checkLayout("unequal-nodes")

	victim.kill()
	c.await("the part of the repair that fits", func() string {
		st := large.mustStatus()
		pending := memberOf(st, victim.name).Shards + len(st.Planned)
		for _, s := range st.Shards {
			pending += len(s.Syncing)
		}
		if pending > 0 {
			return "the repair is still running"
		}
		return ""
	})
	page.awaitText(".card", "no room for the missing replicas")
	page.checkLayout("no-room")
	large.expectCLI("status", 0, "no room for the missing replicas")

	large.mustDo("CONFIG", "SET", "maxmemory", "100mb")
	page.open("tasks")
	page.awaitText(".log", "finished after")
	page.checkLayout("repaired")
}
