package benchcmd

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/bench/load/loops"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
)

const benchLoopsHelp = `Measures how much faster a node becomes with more event loops (--io-threads).
It starts a node with one loop, a node with --loops loops, and as many separate
nodes with one loop each, and saturates them in turn. The separate nodes share
nothing, so they show the most that this machine allows.

The client replays prepared pipelines without parsing the replies, so that the
nodes get almost all of the CPU time. A round counts only if each of the separate
nodes received 0.85 cores. A default run takes a minute or two.

MGET and MSET use ten keys, and EVAL is a script on two keys. EVAL-COMPUTED is a
script that computes the names of its eight keys. SET-DIR is SET on nodes with
--dir. The other workloads run without persistence.`

func benchLoopsCommand() *cobra.Command {
	cfg := loops.DefaultConfig()
	cmd := &cobra.Command{
		Use:     "loops",
		Short:   "Measure how throughput grows with the number of event loops",
		Long:    benchLoopsHelp,
		Example: "  troupe bench loops\n  troupe bench loops --loops 8 --shards 512 --workloads MGET,MSET",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) (err error) {
			if cfg.Binary == "" {
				if cfg.Binary, err = os.Executable(); err != nil {
					return fmt.Errorf("cannot locate this executable: %w", err)
				}
			}
			return loops.Run(cmd.Context(), cfg, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.IntVar(&cfg.Loops, "loops", cfg.Loops, "`number` of event loops to compare with one")
	f.Lookup("loops").DefValue = "half of the CPUs, and at least 2"
	f.IntVar(&cfg.Shards, "shards", 0, "`number` of shards of the node with several loops, instead of its default")
	f.StringVar(&cfg.Binary, "binary", "", "`path` of a Troupe binary to measure instead of this executable")
	cli.SetSection(f, "Nodes", "loops", "shards", "binary")

	f.StringSliceVar(&cfg.Workloads, "workloads", cfg.Workloads, "`names` of the workloads to run")
	// The help can wrap the long default only at spaces.
	f.Lookup("workloads").DefValue = strings.Join(cfg.Workloads, ", ")
	f.IntVar(&cfg.Pipeline, "pipeline", cfg.Pipeline, "requests sent before replies are read")
	f.IntVar(&cfg.Keys, "keys", cfg.Keys, "number of distinct keys on each node")
	cli.SetSection(f, "Load", "workloads", "pipeline", "keys")

	f.DurationVar(&cfg.Duration, "duration", cfg.Duration, "length of a round")
	f.IntVar(&cfg.Rounds, "rounds", cfg.Rounds, "measured rounds per workload, after one warm-up round")
	cli.SetSection(f, "Rounds", "duration", "rounds")
	return cmd
}
