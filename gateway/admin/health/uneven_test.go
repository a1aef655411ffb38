package health

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/node/stats"
)

func TestUnevenNodes(t *testing.T) {
	limits := func(megabytes ...int64) func(*Cluster) {
		return func(c *Cluster) {
			for i, n := range megabytes {
				c.Nodes[i].MemoryLimit, c.Nodes[i].MachineMemory = n<<20, 4<<30
			}
		}
	}
	zones := func(names ...string) func(*Cluster) {
		return func(c *Cluster) {
			for i, name := range names {
				c.Status.Nodes[i].Zone = name
			}
		}
	}
	onLastNode := func(s stats.Setting) func(*Cluster) {
		return func(c *Cluster) { c.Nodes[2].Vitals.Settings = []stats.Setting{s} }
	}
	for _, test := range []struct {
		change     func(*Cluster)
		name, want string
	}{
		{limits(60, 60, 20), "healthy", ""},
		{zones("x", "y", ""), "missing_zone", "there is none on c"},
		{zones("x", "y", "z"), "healthy", ""},
		{onLastNode(stats.Setting{Name: "maxmemory-policy", Value: "allkeys-lru"}), "settings_differ",
			"maxmemory-policy is allkeys-lru on c; noeviction on a and b."},
		{onLastNode(stats.Setting{Name: "timeout", Value: "5", Overridden: true}), "healthy", ""},
		{onLastNode(stats.Setting{Name: "timeout", Value: "0", Own: "5", Differs: true}), "settings_differ",
			"All nodes use timeout 0, but it is configured as 5 on c."},
		{func(c *Cluster) {
			for i := range c.Nodes {
				c.Nodes[i].Vitals.Settings = []stats.Setting{{Name: "timeout", Value: "5", Own: "5", Unnamed: true}}
			}
		}, "settings_differ", "configured with it have left"},
		{onLastNode(stats.Setting{Name: "maxmemory-clients", Value: "5"}), "healthy", ""},
		{onLastNode(stats.Setting{Name: "maxclients", Value: "5"}), "healthy", ""},
	} {
		c := reporting(threeNodeStatus(2))
		test.change(c)
		if f := Evaluate(c)[0]; f.Name != test.name || !strings.Contains(f.Summary+" "+f.Detail, test.want) {
			t.Errorf("got %+v, want %s with %q", f, test.name, test.want)
		}
	}
}
