package sim

import (
	"context"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/troupedb/troupe/bench/history"
	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

// ruleEnds holds, for each role of history.Labels, the samples of each series that has it in a restore point.
type ruleEnds map[string][][]gorilla.Sample

func (e ruleEnds) add(s *timeseries.Series) {
	var samples []gorilla.Sample
	for batch := range s.Samples(0, math.MaxInt64, false, new([]gorilla.Sample)) {
		samples = append(samples, batch...)
	}
	for _, l := range s.Labels() {
		if l.Name == history.RoleLabel {
			e[l.Value] = append(e[l.Value], samples)
		}
	}
}

// check verifies that the destination has exactly the closed buckets of the source, unless no role exists yet.
func (e ruleEnds) check() error {
	if len(e) == 0 {
		return nil
	}
	sources, destinations := e[history.SourceRole], e[history.DestinationRole]
	if len(sources) != 1 || len(destinations) != 1 {
		return fmt.Errorf("the rule has %d sources and %d destinations", len(sources), len(destinations))
	}
	var buckets []gorilla.Sample
	for _, s := range sources[0] {
		if start := s.Time - s.Time%history.RuleBucket; len(buckets) == 0 || buckets[len(buckets)-1].Time != start {
			buckets = append(buckets, gorilla.Sample{Time: start})
		}
		buckets[len(buckets)-1].Value += s.Value
	}
	if closed := buckets[:max(len(buckets)-1, 0)]; !slices.Equal(destinations[0], closed) {
		return fmt.Errorf("the rule's destination has %v instead of %v", destinations[0], closed)
	}
	return nil
}

// readRule checks that queries through one node see the rule of history.Labels whole, once they have seen any of it.
func (s *standbyCluster) readRule(ctx context.Context, m *machine) {
	client := s.connect(m)
	defer func() { client.close() }()
	for ; ctx.Err() == nil; time.Sleep(thinkTime) {
		created := s.sawRule.Load()
		v, err := client.do(history.RuleQuery()...)
		switch {
		case err != nil:
			client.close()
			client = s.connect(m)
		case history.RuleHolds(v):
			s.sawRule.Store(true)
		case created || len(v.Elems) > 0:
			s.journal.fail(fmt.Errorf("a query at %s saw only a part of a rule's changes: %v", m, v))
		}
	}
}
