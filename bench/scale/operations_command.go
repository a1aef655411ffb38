package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/troupedb/troupe/bench/load/delay"
)

const operationsHelp = `Fills three temporary nodes with mixed data, and times operations on them while
clients make 1,000 checked writes a second. A lost write or key fails the run.
docs/benchmarks.md describes the method.

A run needs about six times the data in memory, and eight times in TMPDIR.`

const megabyte = 1_000_000

// operationsConfig holds the flags of the subcommand operations.
type operationsConfig struct {
	binary, redis, out         string
	megabytes, missedMegabytes int
	operations                 []string
	rtt, timeout               time.Duration
	verbose                    bool
}

func operationsCommand() *cobra.Command {
	var cfg operationsConfig
	cmd := &cobra.Command{
		Use:   "operations",
		Short: "Time restarts, moves, exports and other operations on large data",
		Long:  operationsHelp,
		Example: "  go run ./bench/scale operations --megabytes 2000 --redis redis-server\n" +
			"  go run ./bench/scale operations --operations sync,move,export --rtt 1ms",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := cfg.validate(); err != nil {
				return err
			}
			if cfg.rtt > 0 && !delay.Active() {
				return rerunWithDelay(cmd.Context(), cfg.rtt, cmd.OutOrStdout(), cmd.ErrOrStderr())
			}
			return runOperations(cmd.Context(), cfg, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&cfg.binary, "binary", "./troupe", "`path` of the Troupe binary to measure")
	f.StringVar(&cfg.redis, "redis", "", "`path` of a redis-server to compare with")
	f.IntVar(&cfg.megabytes, "megabytes", 500, "total length of the keys and values, without replicas")
	f.IntVar(&cfg.missedMegabytes, "missed-megabytes", 500, "writes that the stopped node misses in catch-up")
	f.StringSliceVar(&cfg.operations, "operations", operationNames(),
		"`names` of what to measure; drain needs join, and restore needs export")
	f.DurationVar(&cfg.rtt, "rtt", 0, "delay to add to every round trip; needs Linux and root")
	f.DurationVar(&cfg.timeout, "timeout", 30*time.Minute, "time limit for each operation")
	f.StringVar(&cfg.out, "out", "", "write the durations and the longest waits to this JSON `file`")
	f.BoolVar(&cfg.verbose, "verbose", false, "print the nodes' logs and the time of the longest wait")
	return cmd
}

func (c *operationsConfig) selects(name string) bool { return slices.Contains(c.operations, name) }

func (c *operationsConfig) validate() error {
	var errs []error
	if c.megabytes < 1 || c.missedMegabytes < 1 || c.timeout <= 0 || c.rtt < 0 {
		errs = append(errs, errors.New("--megabytes, --missed-megabytes, --timeout and --rtt must be positive"))
	}
	for _, name := range c.operations {
		i := slices.Index(operationNames(), name)
		if i < 0 {
			errs = append(errs, fmt.Errorf("--operations %q: expected any of %s", name,
				strings.Join(operationNames(), ", ")))
		} else if needs := operations[i].needs; needs != "" && !c.selects(needs) {
			errs = append(errs, fmt.Errorf("--operations %s: also needs %s", name, needs))
		}
	}
	if _, err := exec.LookPath(c.binary); err != nil {
		errs = append(errs, fmt.Errorf("--binary: %w", err))
	}
	if _, err := exec.LookPath(c.redis); err != nil && c.redis != "" {
		errs = append(errs, fmt.Errorf("--redis: %w", err))
	}
	return errors.Join(errs...)
}

// rerunWithDelay runs this process's command line in a child process on a delayed network.
func rerunWithDelay(ctx context.Context, rtt time.Duration, stdout, stderr io.Writer) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	child := exec.CommandContext(ctx, program, os.Args[1:]...)
	child.Stdout, child.Stderr = stdout, stderr
	child.Cancel = func() error { return child.Process.Signal(os.Interrupt) }
	return delay.Run(child, rtt)
}
