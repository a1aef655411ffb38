package health

import (
	"fmt"

	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// DescribeSplit describes the outcome of a split, as a sentence without the final period. nodes may be nil; their
// reports can supply the cause of an abort.
func DescribeSplit(s *control.SplitStatus, nodes []stats.NodeReport) string {
	if !s.Aborted {
		return fmt.Sprintf("Shard %d on %s split off shard %d (slots %s) to %s: %s", s.Shard, s.FromName, s.NewShard,
			formatRange(s.FirstSlot, s.LastSlot), s.ToName, MoveReason(s.Reason))
	}
	return fmt.Sprintf("The split of shard %d (%s) was aborted: %s",
		s.Shard, MoveReason(s.Reason), AbortCause(s, nodes))
}

// AbortCause says why a split was aborted, or else where to find out, as a sentence fragment. nodes may be nil.
func AbortCause(s *control.SplitStatus, nodes []stats.NodeReport) string {
	if s.AbortCause != "" {
		return s.AbortCause
	}
	for i := range nodes {
		if abort := nodes[i].LastAbort; abort.Move == s.ID {
			return abort.Cause
		}
	}
	return "see the log of " + s.FromName
}
