package benchcmd

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/bench/load"
	"github.com/troupedb/troupe/bench/load/delay"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/bench/load/workload"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
)

const benchHelp = `Benchmarks the server at --host and --port, or the cluster at --addrs. The target
can be Troupe, Redis or any other RESP server. The report shows throughput,
latency, CPU per command and memory, summed across all servers of a cluster.
A default run takes a minute or two and shows the time remaining.

--peer starts a redis-server on this machine and benchmarks it in alternating
rounds with the target. --peer redis=PATH starts that binary instead, such as
another Redis version or valkey-server. --peer replicated[=PATH] also gives it
--peer-replicas replicas. --peer cluster[=PATH] starts a Redis Cluster of three
primaries with that many replicas each, and --peer troupe=PATH starts another
Troupe binary. Separate several peers with commas.

--workloads hot makes the clients compete for a few keys, and checks the final
state. Try it with --rtt, and with and without --hash-tags. These workloads
ignore --pipelines, --keys, --skew, --value-size and --threads.

--workloads search indexes texts and vectors, and reports recall beside speed.
It ignores the same flags, and --keep. A Redis peer needs its search module.

--watch-latency instead sends a steady load and prints latency and errors every
second, for observing a cluster during a failover or a rebalance.

The server must be empty. The benchmark writes keys and deletes them at the end.`

// BenchCommand returns `troupe bench`.
func BenchCommand() *cobra.Command {
	cfg := load.DefaultConfig()
	var host string
	var port int
	var addrs []string
	var confirmer cli.Confirmation
	cmd := &cobra.Command{
		Use:         "bench",
		Short:       "Benchmark a server or cluster, optionally against Redis",
		Long:        benchHelp,
		Annotations: map[string]string{cli.OptionalCommandAnnotation: ""},
		Example: "  troupe bench --port 6379 --peer\n" +
			"  troupe bench --command 'LRANGE mylist 0 9' --command DBSIZE --peer\n" +
			"  troupe bench --target-cluster 1 --peer redis,redis=valkey-server\n" +
			"  troupe bench --target-cluster 3 --slot-aware --hash-tags --peer cluster\n" +
			"  troupe bench --target-cluster 3 --workloads hot --rtt 500us --peer\n" +
			"  troupe bench --watch-latency --rate 5000 --duration 60s --out latency.json",
		Args: func(cmd *cobra.Command, args []string) error { return parsePeerArgs(cmd.Flags(), &cfg, args) },
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := resolveBenchTarget(&cfg, addrs, net.JoinHostPort(host, strconv.Itoa(port))); err != nil {
				return err
			}
			if cfg.WatchLatency && !cmd.Flags().Changed("duration") {
				cfg.Duration = watchDuration
			}
			if len(cfg.Commands)+len(cfg.Apps) > 0 && !cmd.Flags().Changed("workloads") {
				cfg.Workloads = nil
			}
			if err := cfg.Validate(); err != nil {
				return err
			}
			if cfg.RTT > 0 && !delay.Active() {
				return rerunWithDelay(cmd.Context(), cfg.Launch.Program, cfg.RTT)
			}
			for _, path := range []string{cfg.Out, cfg.Chart} {
				if err := confirmer.ConfirmReplace(cmd, path); err != nil {
					return err
				}
			}
			return load.Run(cmd.Context(), cfg, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	cli.AddConnectionFlags(f, &host, &port, &cfg.Username, &cfg.Password)
	f.StringSliceVar(&addrs, "addrs", nil,
		"comma-separated host:port `addresses`, instead of --host and --port\nclients are spread evenly across them")
	serverFlags(f, &cfg)
	peerFlags(f, &cfg)
	loadFlags(f, &cfg)
	roundFlags(f, &cfg)
	searchFlags(f, &cfg)
	memoryFlags(f, &cfg)
	watchFlags(f, &cfg)
	confirmer.AddFlag(cmd, nil)
	cli.SetSection(f, "Reports", "yes")
	cmd.AddCommand(benchLoopsCommand())
	return cmd
}

// rerunWithDelay runs this process's command line in a child process on a delayed network. The child prints its own
// errors, and stops its servers when it is interrupted.
func rerunWithDelay(ctx context.Context, program string, rtt time.Duration) error {
	child := exec.CommandContext(ctx, program, os.Args[1:]...)
	child.Stdin, child.Stdout, child.Stderr = os.Stdin, os.Stdout, os.Stderr
	child.Cancel = func() error { return child.Process.Signal(os.Interrupt) }
	err := delay.Run(child, rtt)
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.Exited() {
		return cli.ExitCode(exit.ExitCode())
	}
	if err != nil {
		return fmt.Errorf("--rtt %v: %w", rtt, err)
	}
	return nil
}

// watchDuration is the default --duration for --watch-latency.
const watchDuration = 30 * time.Second

// resolveBenchTarget sets the benchmark's target from --target-cluster, --addrs, or --host and --port.
func resolveBenchTarget(cfg *load.Config, addrs []string, addr string) error {
	if err := configureLaunch(cfg); err != nil {
		return err
	}
	switch {
	case cfg.TargetNodes != 0 && len(addrs) > 0:
		return errors.New("--target-cluster cannot be combined with --addrs")
	case cfg.TargetNodes != 0:
		cfg.Addrs = nil
	case len(addrs) > 0:
		cfg.Addrs = addrs
	default:
		cfg.Addrs = []string{addr}
	}
	return nil
}

// configureLaunch sets the program and arguments with which the benchmark starts Troupe nodes. The program is this
// executable; --peer troupe=PATH substitutes another binary.
func configureLaunch(cfg *load.Config) error {
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("cannot locate this executable: %w", err)
	}
	cfg.Launch = target.TroupeLaunch(program)
	if cfg.Persist {
		cfg.Launch.Args = append(cfg.Launch.Args, target.LogFlags()...)
	}
	if cfg.SlotAware { // Such clients keep one slot map for a whole measurement.
		cfg.Launch.Args = append(cfg.Launch.Args, "--auto-split=no")
	}
	return nil
}

// parsePeerArgs handles `--peer cluster` and `--peer redis,cluster`. The value of --peer is optional, so the flag
// parser treats the next word as a positional argument.
func parsePeerArgs(f *pflag.FlagSet, cfg *load.Config, args []string) error {
	if len(args) == 1 && f.Changed("peer") && slices.Equal(cfg.Peers, []string{load.PeerRedis}) {
		cfg.Peers = strings.Split(args[0], ",")
		args = nil
	}
	if len(args) > 0 {
		return fmt.Errorf("unexpected argument %q; see troupe bench --help", args[0])
	}
	return nil
}

// peerList is the value of --peer. It also accepts true and false, like a boolean flag.
type peerList struct{ names *[]string }

func (p peerList) String() string { return strings.Join(*p.names, ",") }
func (p peerList) Type() string   { return "redis,cluster,troupe=PATH" }

func (p peerList) Set(text string) error {
	switch text {
	case "true":
		*p.names = []string{load.PeerRedis}
	case "false", "":
		*p.names = nil
	default:
		*p.names = strings.Split(text, ",")
	}
	return nil
}

func serverFlags(f *pflag.FlagSet, cfg *load.Config) {
	f.IntVar(&cfg.TargetNodes, "target-cluster", cfg.TargetNodes,
		"start a temporary cluster of `n` Troupe nodes and benchmark that\n"+
			"the variables TROUPE_SHARDS and TROUPE_REPLICATION_FACTOR apply to it")
	f.BoolVar(&cfg.Persist, "persist", cfg.Persist,
		"give the temporary Troupe nodes a --dir, so that they log every change; Redis peers never do")
	f.StringVar(&cfg.Placement, "placement", cfg.Placement,
		"`placement` of the temporary cluster's shards: sparse, dense or auto\n"+
			"with auto, each hot-key workload or application first runs for 15s, so that the shards can gather")
	f.IntVar(&cfg.Gateways, "gateways", cfg.Gateways,
		"connect the clients to only `n` nodes of the temporary cluster; 0 uses all nodes")
	f.DurationVar(&cfg.RTT, "rtt", cfg.RTT,
		"add this round-trip `time`, such as 500us, to every link of the temporary cluster and the peers\n"+
			"they run in a private network namespace, which needs Linux, root and iproute2")
	f.StringVar(&cfg.Encrypt, "encrypt", cfg.Encrypt,
		"`links` of the temporary cluster and the peers that use TLS: none, servers (only between them) or all\n"+
			"the prefix plain: exempts a peer, as in --peer plain:troupe=PATH")
	f.IntVar(&cfg.TargetPID, "target-pid", cfg.TargetPID,
		"process `id` of the server; by default it is taken from INFO")
	f.BoolVar(&cfg.Flush, "flush", cfg.Flush, "delete all data on the server before each workload")
	f.BoolVar(&cfg.KeepKeys, "keep", cfg.KeepKeys, "do not delete the benchmark's keys at the end")
	cli.SetSection(f, "Target", "addrs", "target-cluster", "persist", "placement", "gateways", "rtt", "encrypt",
		"target-pid", "flush", "keep")
}

func peerFlags(f *pflag.FlagSet, cfg *load.Config) {
	f.Var(peerList{&cfg.Peers}, "peer",
		"comma-separated `servers` to compare with: redis[=PATH] (the default), replicated[=PATH], cluster[=PATH] "+
			"or troupe=PATH")
	f.Lookup("peer").NoOptDefVal = load.PeerRedis
	f.IntVar(&cfg.PeerReplicas, "peer-replicas", cfg.PeerReplicas,
		"`number` of replicas of each primary in a replicated or cluster peer")
	f.StringArrayVar(&cfg.PeerModules, "peer-module", cfg.PeerModules,
		"absolute `path` of a module for --peer redis to load; can be repeated")
	cli.SetSection(f, "Comparison", "peer", "peer-replicas", "peer-module")
}

func loadFlags(f *pflag.FlagSet, cfg *load.Config) {
	f.StringSliceVar(&cfg.Workloads, "workloads", cfg.Workloads,
		fmt.Sprintf("`names` of the workloads to run: all (GET to EVAL), types (HGET to BITOP), "+
			"commands (RPOPLPUSH to BITOP-LARGE), scripts (LIMITER to SMALL-TABLES), "+
			"timeseries (TS.ADD to TS.MGET), hot (HOT-INCR to HOT-BLMOVE), "+
			"search (the groups text, vector, suggest and shape), or any of %s",
			strings.Join(load.Workloads(), ", ")))
	f.StringArrayVar(&cfg.Commands, "command", cfg.Commands, fmt.Sprintf(
		"benchmark a custom `command` instead, such as 'GETRANGE key:%s 0 9', where the placeholder is a random key "+
			"number; can be repeated", workload.KeyPlaceholder))
	f.StringArrayVar(&cfg.Apps, "app", cfg.Apps,
		"benchmark a `program` that runs a job queue instead, such as bench/load/apps/bullmq.js in Troupe's source; "+
			"can be repeated")
	f.IntSliceVar(&cfg.Pipelines, "pipelines", cfg.Pipelines, "pipeline depths: requests sent before replies are read")
	f.IntVar(&cfg.Clients, "clients", cfg.Clients, "connections")
	f.IntVar(&cfg.Keys, "keys", cfg.Keys, "number of distinct keys, fields or members")
	f.IntVar(&cfg.Collections, "collections", cfg.Collections,
		"number of lists, hashes and sets that the elements are spread across")
	f.IntVar(&cfg.ValueSize, "value-size", cfg.ValueSize, "value size in bytes")
	f.Float64Var(&cfg.Skew, "skew", cfg.Skew, "Zipf exponent of the key distribution; 0 is uniform")
	f.Uint64Var(&cfg.Seed, "seed", cfg.Seed, "random seed for keys and values")
	f.BoolVar(&cfg.SlotAware, "slot-aware", cfg.SlotAware,
		"send each single-key command to the primary of its slot, and multi-key commands to any node")
	f.BoolVar(&cfg.HashTags, "hash-tags", cfg.HashTags,
		"give all keys of a request the same hash tag, as Redis Cluster requires")
	f.IntVar(&cfg.Threads, "threads", cfg.Threads, "number of event loops that send the load")
	cli.SetSection(f, "Load", "workloads", "command", "app", "pipelines", "clients", "keys", "collections",
		"value-size", "skew", "seed", "slot-aware", "hash-tags", "threads")
}

func roundFlags(f *pflag.FlagSet, cfg *load.Config) {
	f.DurationVar(&cfg.Duration, "duration", cfg.Duration, "length of a round")
	f.IntVar(&cfg.Requests, "requests", cfg.Requests, "requests per round; 0 runs each round for --duration")
	f.IntVar(&cfg.Rounds, "rounds", cfg.Rounds, "measured rounds per workload and pipeline depth")
	f.IntVar(&cfg.Warmup, "warmup", cfg.Warmup, "unmeasured warm-up rounds")
	cli.SetSection(f, "Rounds", "duration", "requests", "rounds", "warmup")
}

func watchFlags(f *pflag.FlagSet, cfg *load.Config) {
	f.BoolVar(&cfg.WatchLatency, "watch-latency", cfg.WatchLatency, fmt.Sprintf(
		"send a steady load for --duration (%v) and print latency and errors every second; uses GET and SET unless "+
			"--workloads is set", watchDuration))
	f.IntVar(&cfg.Rate, "rate", cfg.Rate, "target requests per second for --watch-latency; 0 is unthrottled")
	cli.SetSection(f, "Steady load", "watch-latency", "rate")

	f.StringVar(&cfg.Chart, "chart", cfg.Chart, "write a chart to this .svg or .html `file`")
	f.StringVar(&cfg.Out, "out", cfg.Out, "write the results to this JSON `file`")
	cli.SetSection(f, "Reports", "chart", "out")
}

func searchFlags(f *pflag.FlagSet, cfg *load.Config) {
	o := &cfg.Search
	f.IntVar(&o.Documents, "documents", o.Documents, "highest `number` of texts or shapes to index")
	f.IntVar(&o.Vectors, "vectors", o.Vectors, "highest `number` of vectors to index")
	f.StringVar(&o.WordNet, "wordnet", o.WordNet, "`directory` of WordNet, to use instead of generated texts")
	f.StringVar(&o.FashionMNIST, "fashion-mnist", o.FashionMNIST,
		"`directory` of Fashion-MNIST, to use instead of generated vectors")
	cli.SetSection(f, "Search workloads", "documents", "vectors", "wordnet", "fashion-mnist")
}

func memoryFlags(f *pflag.FlagSet, cfg *load.Config) {
	f.IntVar(&cfg.FillKeys, "fill-keys", cfg.FillKeys, "number of keys that fill writes")
	f.IntVar(&cfg.FillValueSize, "fill-value-size", cfg.FillValueSize, "size of their values in bytes")
	f.IntVar(&cfg.IdleClients, "idle-clients", cfg.IdleClients, "number of connections that idle opens")
	f.DurationVar(&cfg.IdleDuration, "idle-duration", cfg.IdleDuration, "how long idle measures CPU usage")
	f.DurationVar(&cfg.Settle, "settle", cfg.Settle, "how long to let memory usage settle before reading it")
	cli.SetSection(f, "Memory workloads (fill and idle)", "fill-keys", "fill-value-size", "idle-clients",
		"idle-duration", "settle")
}
