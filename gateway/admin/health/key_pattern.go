package health

import (
	"fmt"
	"strings"

	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/gateway/suggest"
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
		"They would be several times cheaper on one shard.").withPattern(top)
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
func (f *Finding) withPattern(s stats.SuggestedPattern) *Finding {
	f.Detail += fmt.Sprintf(" With the key pattern %s, about %s calls per second would each stay on one shard, "+
		"whatever the placement, but each group of keys could use only one core. To add it, stop the clients that "+
		"use these keys, and run `troupe cluster key-pattern add %s --rename-keys`. "+
		"See %sscaling.md#add-a-pattern-to-existing-keys",
		s.Pattern, FormatCount(int64(s.Rate)), suggest.Quote(s.Pattern), suggest.GuidesURL)
	f.Key, _, _ = strings.Cut(s.Pattern, "*")
	return f
}
