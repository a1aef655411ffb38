// Publish measures everything that docs/benchmarks.md reports, and generates the page's tables and the charts. The
// script bench/publish/run installs the peers and then starts it.
//
// The plan consists of named pieces, each of which has several runs of `troupe bench` or bench/scale. The medians of
// each run are saved as soon as it ends, in a file that belongs to one commit and one machine. The tables and charts
// depend only on that file.
package main

import (
	"context"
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
		fmt.Fprintln(os.Stderr, "publish:", err)
		os.Exit(1)
	}
}

const help = `Measures the given pieces, or all of them, on the current commit. Runs that have
a result are skipped, so repeat the command to resume. Once all have one, it
updates docs/benchmarks.md and the charts. To measure another commit or machine,
delete the results first. Start it through bench/publish/run.

Pieces: `

// options holds the flags.
type options struct {
	results                 string
	redis, valkey, baseline string
	modules                 map[string]string // paths by name
	again, smoke, noDraw    bool
}

func command() *cobra.Command {
	var o options
	cmd := &cobra.Command{
		Use:           "publish [PIECE...]",
		Long:          help + strings.Join(pieceNames(), ", "),
		ValidArgs:     pieceNames(),
		Args:          cobra.OnlyValidArgs,
		SilenceErrors: true,
		SilenceUsage:  true,
		RunE:          func(cmd *cobra.Command, pieces []string) error { return publish(cmd.Context(), o, pieces) },
	}
	cmd.PersistentFlags().StringVar(&o.results, "results", resultsPath, "`file` of the saved results")
	f := cmd.Flags()
	f.StringVar(&o.redis, "redis", "", "`path` of redis-server")
	f.StringVar(&o.valkey, "valkey", "", "`path` of valkey-server")
	f.StringVar(&o.baseline, "baseline", "", "`path` of a binary of commit "+baselineCommit+", instead of building it")
	f.StringToStringVar(&o.modules, "module", nil, "`name=path` of a Redis module: json, bloom, timeseries or search")
	f.BoolVar(&o.again, "again", false, "also repeat the runs that have a result")
	f.BoolVar(&o.smoke, "smoke", false, "only test that the runs work, with few rounds; allows uncommitted changes")
	f.BoolVar(&o.noDraw, "no-draw", false, "leave the page and the charts unchanged")
	cmd.AddCommand(&cobra.Command{
		Use:   "draw",
		Short: "Update the page and the charts from the saved results, without measuring",
		Args:  cobra.NoArgs,
		RunE:  func(*cobra.Command, []string) error { return draw(o.results) },
	})
	cmd.CompletionOptions.DisableDefaultCmd = true
	return cmd
}

func publish(ctx context.Context, o options, pieces []string) error {
	here, err := currentOrigin(ctx, o)
	if err != nil {
		return err
	}
	saved, err := resume(o.results, here)
	if err != nil {
		return err
	}
	if err := measureAll(ctx, o, saved.pending(o, pieces), saved); err != nil {
		return err
	}
	left := len(saved.pending(options{}, nil))
	fmt.Printf("The results are in %s, and %d runs are left.\n", o.results, left)
	if left > 0 || o.noDraw || o.smoke {
		return nil
	}
	return draw(o.results)
}
