package health

import (
	"fmt"
	"strings"

	"github.com/troupedb/troupe/gateway/stats"
)

// minSpanningRate is the number of calls per second from which a key pattern is worth an operator's attention.
const minSpanningRate = 200

// checkKeyPattern suggests a key pattern if many scripts or transactions span nodes on keys with a common prefix. The
// finding has no action, because those keys exist and the command fails until they are gone.
func checkKeyPattern(c *Cluster) *Finding {
	var top stats.SuggestedPattern
	rates := map[string]float64{}
	for i := range c.Nodes {
		s := c.Nodes[i].Vitals.Spanning
		if rates[s.Pattern] += s.Rate; rates[s.Pattern] > top.Rate {
			top = stats.SuggestedPattern{Pattern: s.Pattern, Rate: rates[s.Pattern]}
		}
	}
	if top.Rate < minSpanningRate {
		return nil
	}
	f := warning("key_pattern", "Many scripts or transactions span nodes on keys with a common prefix.",
		fmt.Sprintf("About %s of them per second use keys that match %[2]s*. The key pattern %[2]s would keep each "+
			"group of these keys on one shard, which makes the calls several times cheaper but limits each group to "+
			"one core. A pattern can be added only while no key matches it. Stop the clients that use these keys, "+
			"and run `troupe backup FILE`. Then delete the keys in all databases, run `%s`, and load them again with "+
			"`troupe import --merge FILE`. That also brings back any other key that was deleted after the backup.",
			FormatCount(int64(top.Rate)), top.Pattern, c.Target.Shell("TROUPE KEY-PATTERN ADD "+top.Pattern)))
	f.Key, _, _ = strings.Cut(top.Pattern, "*")
	return f
}
