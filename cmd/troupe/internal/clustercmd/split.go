package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

const (
	// splitVisibleTimeout is how long an accepted split may be absent from the status of a node that lags behind the
	// catalog's leader.
	splitVisibleTimeout = 10 * time.Second
	// maxListedSplits is the number of finished splits that the status shows.
	maxListedSplits = 5
)

func splitCommand(node *cli.NodeClient) *cobra.Command {
	return &cobra.Command{
		Use:   "split SHARD [NODE]",
		Short: "Split a shard in two without downtime",
		Long: "Moves the upper half of a shard's slots to a new shard on NODE, and waits until that is done. NODE " +
			"may be the shard's own node; the default is the node with the fewest slots. A split that is refused or " +
			"aborted changes nothing. A completed split cannot be undone, because shards never merge. If the " +
			"nodes end up uneven, the cluster rebalances at once, which can move the new shard again.\n" +
			"Ctrl-C stops only this command; the split continues.",
		Args: cobra.RangeArgs(1, 2),
		RunE: func(c *cobra.Command, args []string) error {
			shard, err := parseShard(args[0])
			if err != nil {
				return err
			}
			defer node.Close()
			st, err := node.Status()
			if err != nil {
				return err
			}
			if _, err := node.Call(append([]string{"TROUPE", "SPLIT"}, args...)...); err != nil {
				return err
			}
			return awaitSplit(c.Context(), node, shard, st.Splits, c.OutOrStdout())
		},
	}
}

// awaitSplit shows progress until the shard has a finished split that is not among the earlier ones. It returns an
// error if that split was aborted, or if ctx is cancelled.
func awaitSplit(
	ctx context.Context, node *cli.NodeClient, shard int, earlier []control.SplitStatus, out io.Writer,
) error {
	p := progressLine{w: out, isTerminal: terminal.IsTerminal(out)}
	for seenAt := time.Now(); time.Since(seenAt) < splitVisibleTimeout; {
		st, err := node.Status()
		if err != nil {
			return p.finish(fmt.Errorf("the split has begun, but its outcome is unknown; see "+
				"`troupe cluster status` before you split the shard again: %w", err))
		}
		for _, s := range st.Splits {
			if s.Shard == shard && !slices.Contains(earlier, s) {
				return reportSplit(&p, node, &s)
			}
		}
		for _, m := range st.Moves {
			if m.Shard == shard && m.SplitAt != 0 && st.Quorum {
				seenAt = time.Now()
				p.show(fmt.Sprintf("Splitting shard %d to %s: %s", shard, nameOf(st, m.To), movePercent(&m)))
			}
		}
		select {
		case <-ctx.Done():
			return p.finish(errors.New("the split continues; track progress with `troupe cluster status --watch`"))
		case <-time.After(pollInterval):
		}
	}
	return p.finish(fmt.Errorf("the split of shard %d has begun, but this node has not seen its outcome; see "+
		"`troupe cluster status --shards`", shard))
}

func reportSplit(p *progressLine, node *cli.NodeClient, s *control.SplitStatus) error {
	if !s.Aborted {
		return p.finish(nil, fmt.Sprintf("Shard %d was split. The new shard %d on %s has slots %d-%d.",
			s.Shard, s.NewShard, s.ToName, s.FirstSlot, s.LastSlot))
	}
	reports, _ := fetchStats(node, time.Now()) // Without reports, the message refers to the log.
	return p.finish(fmt.Errorf("the split was aborted, and shard %d keeps all of its slots: %s",
		s.Shard, health.AbortCause(s, reports)))
}

// showSplits writes the most recent splits that have ended.
func showSplits(w io.Writer, st *control.ClusterStatus, reports []stats.NodeReport, now time.Time) {
	recent := slices.DeleteFunc(slices.Clone(st.Splits), func(s control.SplitStatus) bool {
		return now.Sub(time.UnixMilli(s.At)) > eventDisplayPeriod
	})
	if len(recent) > 0 {
		fmt.Fprintln(w)
	}
	if len(recent) > maxListedSplits {
		fmt.Fprintf(w, "The last %d splits (--json lists more):\n", maxListedSplits)
		recent = recent[len(recent)-maxListedSplits:]
	}
	for _, s := range recent {
		fmt.Fprintf(w, "%s: %s\n", formatAgo(s.At, now), health.DescribeSplit(&s, reports))
	}
}
