package main

import (
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/bench/load"
	"github.com/troupedb/troupe/bench/load/target"
	"github.com/troupedb/troupe/bench/load/workload"
)

func benchCommand() *cobra.Command {
	cfg := load.DefaultConfig()
	host, port := "127.0.0.1", 6379
	var addrs []string
	cmd := &cobra.Command{
		Use:   "bench",
		Short: "Measure a server or a cluster, beside Redis if asked",
		Long: "Puts load on the server at --host and --port, or on the several at --addrs that\n" +
			"together are one store (Troupe, Redis, or any that speaks RESP), and reports\n" +
			"throughput, latencies, CPU per command and memory, summed over all servers of a\n" +
			"cluster. It takes a minute or two, and says how long.\n\n" +
			"With --peer a redis-server is started on this machine and measured in turns with\n" +
			"it; --peer cluster starts a Redis Cluster of three, --peer troupe=PATH another\n" +
			"binary of Troupe; several are given with commas. With --watch-latency a steady\n" +
			"load tells latencies and errors of each second instead, for watching a cluster\n" +
			"while it changes.\n\n" +
			"The server must be empty: the run writes keys, and deletes them at its end.",
		Example: "  troupe bench --port 6379 --peer\n" +
			"  troupe bench --command 'LRANGE mylist 0 9' --command DBSIZE --peer\n" +
			"  troupe bench --target-cluster 3 --peer redis,cluster --workloads GET,MGET\n" +
			"  troupe bench --watch-latency --rate 5000 --duration 60s --chart latency.html",
		Args: func(cmd *cobra.Command, args []string) error { return parsePeerArgs(cmd.Flags(), &cfg, args) },
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := resolveBenchTarget(&cfg, addrs, net.JoinHostPort(host, strconv.Itoa(port))); err != nil {
				return err
			}
			if cfg.WatchLatency && !cmd.Flags().Changed("duration") {
				cfg.Duration = watchDuration
			}
			if len(cfg.Commands) > 0 && !cmd.Flags().Changed("workloads") {
				cfg.Workloads = nil
			}
			if err := cfg.Validate(); err != nil {
				return err
			}
			return load.Run(cmd.Context(), cfg, cmd.OutOrStdout(), cmd.ErrOrStderr())
		},
	}
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&host, "host", host, "`address` of the server under test")
	f.IntVar(&port, "port", port, "its `port`")
	f.StringSliceVar(&addrs, "addrs", nil, "instead of --host and --port: several `addresses`, as host:port,…\nclients are spread evenly over them")
	serverFlags(f, &cfg)
	peerFlags(f, &cfg)
	loadFlags(f, &cfg)
	roundFlags(f, &cfg)
	memoryFlags(f, &cfg)
	watchFlags(f, &cfg)
	return cmd
}

// watchDuration is how long --watch-latency lasts when --duration is not given.
const watchDuration = 30 * time.Second

// benchTarget settles what is measured.
func resolveBenchTarget(cfg *load.Config, addrs []string, addr string) error {
	if err := configureLaunch(cfg); err != nil {
		return err
	}
	switch {
	case cfg.TargetNodes != 0 && len(addrs) > 0:
		return errors.New("--target-cluster starts what is measured: leave out --addrs")
	case cfg.TargetNodes != 0:
		cfg.Addrs = nil
	case len(addrs) > 0:
		cfg.Addrs = addrs
	default:
		cfg.Addrs = []string{addr}
	}
	return nil
}

// nodeLaunch is how --target-cluster starts nodes of this very program, and --peer
// troupe=PATH those of another.
func configureLaunch(cfg *load.Config) error {
	program, err := os.Executable()
	if err != nil {
		return fmt.Errorf("this program does not find itself: %w", err)
	}
	cfg.Launch = target.Launch{
		Program: program,
		Args: []string{"node", "--port={port}", "--gossip-port={gossip-port}", "--actor-port={actor-port}", "--peer-port={peer-port}",
			"--cluster-mode-port=0", "--console-port=0", "--join={join}", "--bootstrap-expect={nodes}", "--dir={dir}"},
	}
	return nil
}

// peerArgs takes the names in `--peer cluster` and `--peer redis,cluster`: as
// --peer may stand alone, its parser leaves a word that follows to the arguments.
func parsePeerArgs(f *pflag.FlagSet, cfg *load.Config, args []string) error {
	if len(args) == 1 && f.Changed("peer") && slices.Equal(cfg.Peers, []string{load.PeerRedis}) {
		cfg.Peers = strings.Split(args[0], ",")
		args = nil
	}
	if len(args) > 0 {
		return fmt.Errorf("%q is no flag of bench: see troupe bench --help", args[0])
	}
	return nil
}

// peerList is the value of --peer. It also takes the words of the switch that
// --peer once was.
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
	f.StringVar(&cfg.Username, "user", cfg.Username, "`name` of the user to log in as")
	f.StringVar(&cfg.Password, "pass", cfg.Password, "`password` to log in with")
	addAskPass(f)
	f.IntVar(&cfg.TargetNodes, "target-cluster", cfg.TargetNodes, "start a cluster of `n` nodes of this program instead, and stop it at the end")
	f.IntVar(&cfg.TargetPID, "target-pid", cfg.TargetPID, "process `id` of the server; without it the server is asked")
	f.BoolVar(&cfg.Flush, "flush", cfg.Flush, "delete all data of the server before each workload")
	f.BoolVar(&cfg.KeepKeys, "keep", cfg.KeepKeys, "leave the keys of the run at the server")
	setSection(f, "What is measured", "host", "port", "addrs", "user", "pass", "askpass", "target-cluster", "target-pid", "flush", "keep")
}

func peerFlags(f *pflag.FlagSet, cfg *load.Config) {
	f.Var(peerList{&cfg.Peers}, "peer", "`servers` to measure in turns with it: redis (if none is named), cluster, troupe=PATH, or several with commas")
	f.Lookup("peer").NoOptDefVal = load.PeerRedis
	f.StringVar(&cfg.PeerServer, "peer-server", cfg.PeerServer, "the redis-server `program`")
	setSection(f, "What it is compared with", "peer", "peer-server")
}

func loadFlags(f *pflag.FlagSet, cfg *load.Config) {
	f.StringSliceVar(&cfg.Workloads, "workloads", cfg.Workloads, fmt.Sprintf("`names` of workloads: all (to EVAL), types (HGET to BITOP), or any of %s", strings.Join(load.Workloads(), ", ")))
	f.StringArrayVar(&cfg.Commands, "command", cfg.Commands, fmt.Sprintf(
		"run a `command` of your own instead, such as 'GETRANGE key:%s 0 9': each time with the number of another key; may be given several times", workload.KeyPlaceholder))
	f.IntSliceVar(&cfg.Pipelines, "pipelines", cfg.Pipelines, "requests sent before replies are read")
	f.IntVar(&cfg.Clients, "clients", cfg.Clients, "connections")
	f.IntVar(&cfg.Keys, "keys", cfg.Keys, "different keys, fields or members")
	f.IntVar(&cfg.Collections, "collections", cfg.Collections, "lists, hashes and sets that share them")
	f.IntVar(&cfg.ValueSize, "value-size", cfg.ValueSize, "bytes of a value")
	f.Float64Var(&cfg.Skew, "skew", cfg.Skew, "zipf exponent of the keys; 0 is uniform")
	f.Uint64Var(&cfg.Seed, "seed", cfg.Seed, "seed of keys and values")
	f.BoolVar(&cfg.SlotAware, "slot-aware", cfg.SlotAware, "send each command of one key to the owner of its slot, those of several keys to any node")
	f.BoolVar(&cfg.HashTags, "hash-tags", cfg.HashTags, "give all keys of a request one hash tag, as a Redis Cluster wants it")
	f.StringVar(&cfg.Driver, "driver", cfg.Driver, "`what` makes the load: "+load.DriverBuiltin+" or "+load.DriverRedisBenchmark)
	f.IntVar(&cfg.Threads, "threads", cfg.Threads, "event loops of the built-in driver")
	f.StringVar(&cfg.RedisBenchmark, "redis-benchmark", cfg.RedisBenchmark, "the redis-benchmark `program`")
	setSection(f, "The load", "workloads", "command", "pipelines", "clients", "keys", "collections", "value-size", "skew", "seed", "slot-aware",
		"hash-tags", "driver", "threads", "redis-benchmark")
}

func roundFlags(f *pflag.FlagSet, cfg *load.Config) {
	f.DurationVar(&cfg.Duration, "duration", cfg.Duration, "length of a round")
	f.IntVar(&cfg.Requests, "requests", cfg.Requests, "requests a round; 0: --duration ends it")
	f.IntVar(&cfg.Rounds, "rounds", cfg.Rounds, "measured rounds of each workload and pipeline")
	f.IntVar(&cfg.Warmup, "warmup", cfg.Warmup, "rounds before them that are not measured")
	setSection(f, "Rounds", "duration", "requests", "rounds", "warmup")
}

func watchFlags(f *pflag.FlagSet, cfg *load.Config) {
	f.BoolVar(&cfg.WatchLatency, "watch-latency", cfg.WatchLatency, fmt.Sprintf(
		"keep a steady load up for --duration (%v) and tell each second's latencies and errors; GET and SET, unless --workloads says", watchDuration))
	f.IntVar(&cfg.Rate, "rate", cfg.Rate, "requests a second that it sends, however slow the answers; 0: as many as are answered")
	setSection(f, "A cluster while it changes", "watch-latency", "rate")

	f.StringVar(&cfg.Chart, "chart", cfg.Chart, "`file` for a chart, .svg or .html")
	f.StringVar(&cfg.Out, "out", cfg.Out, "`file` for the figures, JSON")
	setSection(f, "Reports", "chart", "out")
}

func memoryFlags(f *pflag.FlagSet, cfg *load.Config) {
	f.IntVar(&cfg.FillKeys, "fill-keys", cfg.FillKeys, "keys of fill")
	f.IntVar(&cfg.FillValueSize, "fill-value-size", cfg.FillValueSize, "bytes of each value")
	f.IntVar(&cfg.IdleClients, "idle-clients", cfg.IdleClients, "connections of idle")
	f.DurationVar(&cfg.IdleDuration, "idle-duration", cfg.IdleDuration, "how long it watches them")
	f.DurationVar(&cfg.Settle, "settle", cfg.Settle, "how long a server may tidy up before its memory is read")
	setSection(f, "The workloads fill and idle, which measure memory", "fill-keys", "fill-value-size", "idle-clients", "idle-duration", "settle")
}
