package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := command().ExecuteContext(ctx)
	stop()
	if err != nil {
		if !errors.Is(err, context.Canceled) {
			fmt.Fprintln(os.Stderr, "scale:", err)
		}
		os.Exit(1)
	}
}

const help = `Starts a temporary cluster of each size on this machine, and reports what it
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

func command() *cobra.Command {
	cfg := DefaultConfig()
	cmd := &cobra.Command{
		Use:  "scale",
		Long: help,
		Example: "  go run ./bench/scale --chart scale.svg\n" +
			"  go run ./bench/scale --sizes 3,24 --workloads MSET,DBSIZE,INFO --gateways all\n" +
			"  go run ./bench/scale --sizes 6 --binary ./troupe-old --binary ./troupe-new",
		Args:          cobra.NoArgs,
		SilenceErrors: true,
		SilenceUsage:  true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return Run(cmd.Context(), cfg, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.IntSliceVar(&cfg.Sizes, "sizes", cfg.Sizes, fmt.Sprintf("numbers of nodes, each from 1 to %d", MaxNodes))
	f.IntVar(&cfg.Shards, "shards", cfg.Shards, "number of shards; by default four per node, and at least 16")
	f.StringArrayVar(&cfg.Binaries, "binary", []string{"./troupe"},
		"`path` of the Troupe binary to measure; repeat it to compare builds")

	f.StringSliceVar(&cfg.Workloads, "workloads", cfg.Workloads, fmt.Sprintf(
		"`names` of what to measure: %s (always included), %s, %s (includes %[2]s), or any of %[4]s; "+
			"add a colon and a number for a pipeline depth other than 1",
		Idle, Join, Failure,
		strings.Join(CommandNames(), ", ")))
	f.StringSliceVar(&cfg.Gateways, "gateways", cfg.Gateways,
		"the nodes that the clients connect to: one, all, or one,all to measure both")
	f.IntVar(&cfg.Clients, "clients", cfg.Clients, "connections")
	f.IntVar(&cfg.Keys, "keys", cfg.Keys, "number of distinct keys that the commands use")
	f.IntVar(&cfg.FillKeys, "fill-keys", cfg.FillKeys,
		"number of keys per node during the join and the failure; each takes 1 kB")

	f.DurationVar(&cfg.Duration, "duration", cfg.Duration, "length of a round")
	f.IntVar(&cfg.Rounds, "rounds", cfg.Rounds, "measured rounds per load, after one warm-up round")
	f.DurationVar(&cfg.IdleDuration, "idle-duration", cfg.IdleDuration, "how long to measure the idle cluster")

	f.StringVar(&cfg.Chart, "chart", cfg.Chart, "write a chart to this .svg or .html `file`")
	f.StringVar(&cfg.Out, "out", cfg.Out, "write the results to this JSON `file`")
	cmd.AddCommand(operationsCommand())
	cmd.CompletionOptions.DisableDefaultCmd = true
	return cmd
}
