package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/bench/load/scale"
)

const benchScaleHelp = `Starts a temporary cluster of each size on this machine, and reports what it
costs: CPU time, traffic and memory while it is idle, CPU time and packets per
command, and the time and traffic that a join and a failure take. A default run
takes about five minutes, and runs up to 25 nodes at once.

The nodes have one event loop each and no persistence, and their shards do not
split. The variable TROUPE_REPLICATION_FACTOR applies to them.

For the join, the cluster is filled with data and one node is added. For the
failure, a node of that larger cluster is killed with SIGKILL. It is never the
catalog's leader. All keys are checked after each, and a loss fails the run.

Packets and bytes are the TCP traffic between the nodes, including
acknowledgements but not gossip. Other programs do not affect them. They can be
counted only on Linux, and the report omits them elsewhere.`

func benchScaleCommand() *cobra.Command {
	cfg := scale.DefaultConfig()
	cmd := &cobra.Command{
		Use:   "scale",
		Short: "Measure how costs grow with the number of nodes",
		Long:  benchScaleHelp,
		Example: "  troupe bench scale --chart scale.svg\n" +
			"  troupe bench scale --sizes 3,24 --workloads MSET,DBSIZE,INFO --gateways all\n" +
			"  troupe bench scale --sizes 6 --binary ./troupe-old --binary ./troupe-new",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(cfg.Binaries) == 0 {
				program, err := os.Executable()
				if err != nil {
					return fmt.Errorf("cannot locate this executable: %w", err)
				}
				cfg.Binaries = []string{program}
			}
			return scale.Run(cmd.Context(), cfg, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.IntSliceVar(&cfg.Sizes, "sizes", cfg.Sizes, fmt.Sprintf("numbers of nodes, each from 1 to %d", scale.MaxNodes))
	f.IntVar(&cfg.Shards, "shards", cfg.Shards, "number of shards; by default four per node, and at least 16")
	f.StringArrayVar(&cfg.Binaries, "binary", nil,
		"`path` of a Troupe binary to measure instead of this one; repeat it to compare builds")
	setSection(f, "Clusters", "sizes", "shards", "binary")

	f.StringSliceVar(&cfg.Workloads, "workloads", cfg.Workloads, fmt.Sprintf(
		"`names` of what to measure: %s (always included), %s, %s (includes %[2]s), or any of %[4]s; "+
			"add a colon and a number for a pipeline depth other than 1",
		scale.Idle, scale.Join, scale.Failure,
		strings.Join(scale.CommandNames(), ", ")))
	// The help can wrap the long default only at spaces.
	f.Lookup("workloads").DefValue = strings.Join(cfg.Workloads, ", ")
	f.StringSliceVar(&cfg.Gateways, "gateways", cfg.Gateways,
		"the nodes that the clients connect to: one, all, or one,all to measure both")
	f.IntVar(&cfg.Clients, "clients", cfg.Clients, "connections")
	f.IntVar(&cfg.Keys, "keys", cfg.Keys, "number of distinct keys that the commands use")
	f.IntVar(&cfg.FillKeys, "fill-keys", cfg.FillKeys,
		"number of keys per node during the join and the failure; each takes 1 kB")
	setSection(f, "Load", "workloads", "gateways", "clients", "keys", "fill-keys")

	f.DurationVar(&cfg.Duration, "duration", cfg.Duration, "length of a round")
	f.IntVar(&cfg.Rounds, "rounds", cfg.Rounds, "measured rounds per load, after one warm-up round")
	f.DurationVar(&cfg.IdleDuration, "idle-duration", cfg.IdleDuration, "how long to measure the idle cluster")
	setSection(f, "Rounds", "duration", "rounds", "idle-duration")

	f.StringVar(&cfg.Chart, "chart", cfg.Chart, "write a chart to this .svg or .html `file`")
	f.StringVar(&cfg.Out, "out", cfg.Out, "write the results to this JSON `file`")
	setSection(f, "Reports", "chart", "out")
	return cmd
}
