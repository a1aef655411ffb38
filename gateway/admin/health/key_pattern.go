package health

import (
	"fmt"
	"strings"

	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

// minSpanningRate is the number of calls per second from which a key pattern is worth an operator's attention. It is
// low because contended calls are slow: at round trips of 1 ms, BullMQ may complete only 68 jobs a second.
const minSpanningRate = 50

// checkKeyPattern suggests a key pattern if many scripts or transactions span nodes on keys with a common prefix.
func checkKeyPattern(c *Cluster) *Finding {
	top := c.suggestedPattern()
	if top.Rate < minSpanningRate || c.Status.Placement.Hub != 0 {
		return nil
	}
	return warning("key_pattern", "Many scripts or transactions span nodes on keys with a common prefix.",
		"There are about "+FormatCount(int64(top.Rate))+" per second, and they would be several times cheaper on one "+
			"shard.").withPattern(top.Pattern)
}

// suggestedPattern returns the key pattern that would keep the most calls together, or the zero value.
func (c *Cluster) suggestedPattern() (top stats.SuggestedPattern) {
	rates := map[string]float64{}
	for i := range c.Nodes {
		s := c.Nodes[i].Vitals.Spanning
		if rates[s.Pattern] += s.Rate; rates[s.Pattern] > top.Rate {
			top = stats.SuggestedPattern{Pattern: s.Pattern, Rate: rates[s.Pattern]}
		}
	}
	return top
}

// withPattern adds the advice to add a key pattern. It is not an action, because the application must stop first.
func (f *Finding) withPattern(pattern string) *Finding {
	f.Detail += fmt.Sprintf(" The key pattern %s would keep the calls on its keys fast in a sparse cluster, by "+
		"putting each group of them on one shard and one core. To add it, stop the clients that use these keys, and "+
		"run `troupe cluster key-pattern add %s --rename-keys`. See %sscaling.md#add-a-pattern-to-existing-keys",
		pattern, suggest.Quote(pattern), suggest.GuidesURL)
	f.Key, _, _ = strings.Cut(pattern, "*")
	return f
}
