package nodecmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"os"
	"os/signal"
	"runtime"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway"
	"github.com/troupedb/troupe/gateway/admin/console"
	"github.com/troupedb/troupe/gateway/commands/info"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/gcpolicy"
	"github.com/troupedb/troupe/gateway/node/memory"
	"github.com/troupedb/troupe/gateway/node/stats"
)

const nodeHelp = "Starts a node and serves Redis clients until Ctrl-C or SIGTERM. On shutdown, the node hands off " +
	"its data to the\nother nodes. The last node saves the data to dump.rdb instead, which is loaded when a new " +
	"cluster is bootstrapped\nin that directory. A second Ctrl-C exits immediately.\n\n" +
	"Nodes started by the same user on one machine form a cluster automatically, without any flags. Nodes " +
	"authenticate\neach other with a shared cluster secret, by default the one in ~/.troupe/cluster.secret. Across a " +
	"network, they\njoin only the addresses in --join, and they encrypt their traffic. In this example, three nodes " +
	"on separate machines\nbootstrap a cluster as soon as all of them are running:\n\n" +
	"    troupe cert 10.0.0.1 10.0.0.2 10.0.0.3     # once\n    export TROUPE_JOIN=10.0.0.1,10.0.0.2,10.0.0.3\n" +
	"    export TROUPE_BOOTSTRAP_EXPECT=3 TROUPE_DIR=/var/lib/troupe\n" +
	"    troupe --bind 10.0.0.1 --tls-dir troupe-tls/10.0.0.1\n\n" +
	"To add a node later, start it like the others, but without --bootstrap-expect. Any node serves any key, and\n" +
	"`troupe cluster status` shows the cluster's health. A majority of the voters (at most five nodes vote) must be " +
	"up.\nWith --dir, a cluster whose nodes were all stopped or killed recovers automatically with all its keys, in " +
	"whatever\norder the nodes start. Without --dir, they bootstrap a new cluster.\n\n" +
	"FILE is a redis.conf. The node reports each directive that has no effect, and refuses to start if one would be\n" +
	"unsafe to ignore. Every flag below is also a directive, and every CONFIG GET setting is also a flag. With a " +
	"file,\nthe node uses dir as its working directory and ignores SIGHUP.\n\n" +
	"Flags can also be set as environment variables, such as TROUPE_GOSSIP_PORT for --gossip-port. Flags override\n" +
	"variables, and variables override the file."

// NodeCommand returns `troupe node`.
func NodeCommand() *cobra.Command {
	cfg := server.DefaultConfig()
	cfg.Settings = map[string]string{}
	n := &nodeOptions{cfg: &cfg, appendOnly: true}
	cmd := &cobra.Command{
		Use: "node [FILE]", Short: "Start a node", Long: nodeHelp, Args: cli.OptionalConfigFile, RunE: n.run,
	}
	n.addFlags(cmd.Flags())
	return cmd
}

// addFlags adds all flags of a node.
func (n *nodeOptions) addFlags(f *pflag.FlagSet) {
	cfg := n.cfg
	f.SortFlags = false
	f.IntVarP(&cfg.Port, "port", "p", cfg.Port, "`port` that clients connect to\nif the default is in use, the node "+
		"takes the next free port. The other ports default to fixed offsets from --port")
	f.IntVar(&cfg.ClusterModePort, "cluster-mode-port", 0, "`port` for cluster-mode (Redis Cluster) clients "+
		"(default: --port + 1200, so 7579)\n0 picks a free port, which the node prints at startup")
	f.Var((*cli.YesNo)(&cfg.ClusterEnabled), "cluster-enabled", "also put --port in cluster mode (`yes|no`)")
	f.StringVar(&cfg.Bind, "bind", cfg.Bind, "`address` to listen on\nseparate several with commas or spaces. "+
		"0.0.0.0 means all interfaces, and a leading - marks an address as optional")
	f.StringVar(&cfg.RequirePass, "requirepass", "", "`password` that clients must send with AUTH")
	f.IntVar(&cfg.MaxClients, "maxclients", cfg.MaxClients, "maximum `number` of clients")
	f.StringVar(&cfg.MaxMemory, "maxmemory", cfg.MaxMemory,
		"memory limit for this node's data in `bytes`, such as 2gb\n"+
			"0 means no limit. The default is at most 70% of the container's memory limit, or 0 if there is none. "+
			"CONFIG SET changes it on all nodes")
	f.StringVar(&cfg.MaxMemoryPolicy, "maxmemory-policy", cfg.MaxMemoryPolicy,
		"eviction `policy` at maxmemory\nnoeviction refuses writes. The others are allkeys-lru, allkeys-lfu, "+
			"allkeys-lrm, allkeys-random, volatile-lru, volatile-lfu, volatile-lrm, volatile-random and volatile-ttl")
	f.StringVar(&cfg.EnableDebug, "enable-debug-command", cfg.EnableDebug,
		"`who` may use DEBUG: no, yes, or local (clients on this machine)")
	f.StringVar(&n.save, "save", config.DefaultSave,
		"save points for dump.rdb, as pairs of `seconds changes`\n"+
			"the file is in the working directory. The last node of a cluster also writes it on shutdown, and the "+
			"node that bootstraps a cluster loads it. \"\" disables all of this. With --dir, save points apply only "+
			"if this flag is set or --appendonly is no")
	f.IntVar(&cfg.Console.Port, "console-port", console.DefaultPort,
		"`port` for the web console, /metrics, /health and /ready\nthe default is --port + 2742; 0 disables it")
	f.StringVar(&n.level, "log-level", "warn",
		"log `level`: debug, info or warn\nlogs go to standard error. CONFIG SET loglevel changes the level")
	cli.SetSection(f, "Clients", "port", "cluster-mode-port", "cluster-enabled", "bind", "requirepass", "maxclients",
		"enable-debug-command")
	cli.SetSection(f, "Monitoring", "console-port", "log-level")
	f.Var(&n.appendOnly, "appendonly", "log every change to disk (`yes|no`)\n"+
		"with --dir, the log is on unless both --appendonly no and --save \"\" are set. Without --dir, it is off "+
		"unless this flag is set to yes, which uses the working directory")
	f.StringVar(&cfg.Dump.Sync, "appendfsync", "",
		"fsync `policy` for the log: always, everysec or no (default: everysec)")
	cli.SetSection(f, "Data", "maxmemory", "maxmemory-policy", "save", "appendonly", "appendfsync")
	addSettings(f, cfg, "Clients", "unixsocket",
		"`path` of a Unix socket for clients\nwith --port 0, clients can connect only through the socket",
		"unixsocketperm", "permissions of the socket as an octal `mode`, such as 770 (default: from the umask)")
	addUserFlags(f, cfg)
	addTLSFlags(f, cfg, &n.member)
	n.member.add(f)
	addServiceFlags(f, n)
	f.BoolVar(&n.child, childFlag, false, "set by `troupe dev`, which prints the banner and stops the nodes")
	_ = f.MarkHidden(childFlag) // the flag exists
	addOtherSettings(f, cfg)
}

// addServiceFlags adds the flags for running a node as a service or behind NAT.
func addServiceFlags(f *pflag.FlagSet, n *nodeOptions) {
	addSettings(f, n.cfg, "Monitoring",
		"logfile", "log `file`, instead of standard error\nit is reopened for each line, so logrotate needs no signal",
		"log-format", "log `format`: text or json (default: text)",
		"pidfile", "`file` to write the process ID to",
		"daemonize", "run the node in the background (`yes|no`)")
	addSettings(f, n.cfg, "Announced addresses (for Docker or NAT)",
		"cluster-announce-ip", "`address` announced to cluster-mode and Sentinel clients (default: --advertise)",
		"cluster-announce-hostname", "host `name` announced with --cluster-preferred-endpoint-type hostname",
		"cluster-announce-port", "`port` announced to cluster-mode clients (default: --cluster-mode-port)",
		"replica-announce-port", "`port` announced to Sentinel clients (default: --port)")
	f.BoolVar(&n.daemon, daemonFlag, false, "set by --daemonize")
	f.Lookup(daemonFlag).Hidden = true
}

// runNode runs the node until it shuts down. It calls started each time the node starts serving, which happens again
// after an in-process restart.
func runNode(cmd *cobra.Command, cfg server.Config, started func(*server.Config, *server.Node)) error {
	// The buffer belongs to the process, so that it also receives the lines of the default logger, such as panics, and
	// keeps its lines when the node restarts.
	cfg.Logger = slog.New(stats.NewLogBuffer(cfg.Logger.Handler(), clock.System()))
	slog.SetDefault(cfg.Logger)
	if err := cfg.Validate(); err != nil {
		return err
	}
	var err error
	if cfg.ContainerMemory, err = memory.ContainerLimit(); err != nil {
		cfg.Logger.Warn("cannot read the container's memory limit; maxmemory has no default, so set --maxmemory",
			"error", err)
	}
	if available, err := memory.Available(); err == nil {
		defer gcpolicy.LimitTo(available, info.ResidentBytes)()
	}
	// An event loop holds on to its P (Go scheduler slot) while it waits for I/O, so add one P per loop. The rest of
	// the program, including the garbage collector, then still has the usual number of Ps.
	cfg.Loops, cfg.DedicatedProcs = server.DefaultLoops(), true
	if n, err := strconv.Atoi(cfg.Settings["io-threads"]); err == nil {
		cfg.Loops = n
	}
	previousProcs := runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + cfg.Loops)
	defer runtime.GOMAXPROCS(previousProcs) // tests run many nodes in one process
	cfg.Notify = func(message string) { fmt.Fprintln(cmd.OutOrStdout(), message) }
	cfg.Notify, cfg.Progress = withSystemdStatus(cfg.Notify), withSystemdStatus(cfg.Progress)
	for restart := true; restart; {
		node, err := server.Join(cmd.Context(), cfg)
		if errors.Is(err, context.Canceled) { // shutdown was requested during startup
			break
		}
		if err != nil {
			return err
		}
		started(&cfg, node)
		notifySystemd("READY=1\nSTATUS=Serving clients.")
		witness := cfg.Cluster.Witness
		gc := gcpolicy.Start(node.Server.Clock, gcpolicy.Readings{
			CommandCount: node.CommandCount, UsedMemory: node.Memory.Used,
			ScriptMemory: node.Coordinator.Env.Scripts.UsedMemory,
		}, witness)
		waitForShutdown(cmd.Context(), node)
		gc.Stop()
		if err := stopNode(node); err != nil {
			return err
		}
		if err := cmp.Or(node.Err(), node.ShutdownLoss()); err != nil {
			return err
		}
		if cfg, restart = node.RejoinConfig(cfg); restart {
			cfg.Notify(restartReason(&cfg))
		}
	}
	fmt.Fprintln(cmd.OutOrStdout(), "Stopped.")
	return nil
}

const (
	// exitTimeout is how long a node may take to stop once it has handed off its shards. That includes syncing its log.
	exitTimeout = 2 * time.Minute
	// stalledStopTimeout applies instead if the node is known to be stalled by something other than its disk.
	stalledStopTimeout = 30 * time.Second
)

// stopNode stops a node. Stop waits for the event loops and the disk, either of which can hang, so stopNode gives up
// after a timeout. The process can then exit and be restarted by its supervisor.
func stopNode(node *server.Node) error {
	timeout, reason := exitTimeout, "an event loop or the disk does not respond"
	if stall := node.Watchdog.Stall(); stall.Description != "" && !node.DiskHung() {
		timeout, reason = stalledStopTimeout, stall.Description
	}
	stopped := make(chan struct{})
	go func() {
		node.Stop()
		close(stopped)
	}()
	select {
	case <-stopped:
		return nil
	case <-time.After(timeout):
		return fmt.Errorf("this node cannot shut down cleanly, because %s; restart it", reason)
	}
}

// restartReason returns the message that explains an in-process restart.
func restartReason(cfg *server.Config) string {
	if cfg.Cluster.Witness {
		return "All data nodes have stopped. This witness is waiting for new ones."
	}
	if cfg.Cluster.NeededDiskSpace > 0 {
		return "This node's disk is full, failing or hung, so other nodes have taken over its shards. It rejoins " +
			"once the disk works again. No data was lost."
	}
	return "This node was unresponsive, so its shards failed over to other nodes. It is rejoining. No data " +
		"was lost."
}

// printStarted prints the node's addresses, followed by the banner unless the node is a child of `troupe dev`.
func printStarted(cmd *cobra.Command, cfg *server.Config, node *server.Node, child bool) {
	addrs := strings.Join(listenAddresses(node.ListenInfo()), ", ")
	fmt.Fprintf(cmd.OutOrStdout(), "Troupe is listening on %s with %d shards.\n",
		addrs, node.Coordinator.Shards.Len())
	if !child {
		printBanner(cmd.OutOrStdout(), node, cfg)
	}
}

// listenAddresses returns the addresses on which the node accepts standalone (not cluster-mode) clients.
func listenAddresses(l gateway.ListenInfo) (addrs []string) {
	for _, host := range l.Hosts {
		if l.Port != 0 {
			addrs = append(addrs, net.JoinHostPort(host, strconv.Itoa(l.Port)))
		}
		if l.TLSPort != 0 {
			addrs = append(addrs, net.JoinHostPort(host, strconv.Itoa(l.TLSPort))+" (TLS)")
		}
	}
	if l.Socket != "" {
		addrs = append(addrs, l.Socket)
	}
	return addrs
}

// forceShutdownDelay is how long further interrupts are ignored after the first Ctrl-C, because some shells and tools
// deliver a signal twice.
const forceShutdownDelay = time.Second

// waitForShutdown returns when the node is ready to stop. After a signal or a SHUTDOWN command, the node first hands
// off its shards. A second Ctrl-C cuts the handoff short; other signals do not. There is no handoff when `troupe dev`
// exits, because all of its nodes stop together.
func waitForShutdown(ctx context.Context, node *server.Node) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, cli.ShutdownSignals()...)
	defer signal.Stop(signals)
	shutdown := func(now, interrupt bool) {
		notifySystemd("STOPPING=1")
		switch {
		case now:
			node.Shutdown(true)
		case interrupt:
			node.ShutdownOnSignal("shutdown-on-sigint")
		default:
			node.ShutdownOnSignal("shutdown-on-sigterm")
		}
	}
	cancelled := ctx.Done()
	for {
		select {
		case <-node.Done():
			return
		case <-cancelled:
			cancelled = nil
			cause := context.Cause(ctx) // the cause identifies the signal only in its text
			shutdown(errors.Is(cause, errDevExited), strings.Contains(cause.Error(), os.Interrupt.String()))
		case s := <-signals:
			shutdown(s == os.Interrupt && node.ShutdownElapsed() > forceShutdownDelay, s == os.Interrupt)
		}
	}
}

// printBanner prints how to connect to, monitor and stop a node that has just started.
func printBanner(w io.Writer, node *server.Node, cfg *server.Config) {
	addr := node.Addr()
	host := addr.IP.String()
	if addr.IP.IsUnspecified() {
		host = "127.0.0.1"
	}
	if !cfg.PortExplicit && addr.Port != cfg.Port {
		fmt.Fprintf(w, "  Port %d is in use, so this node took the next free port.\n", cfg.Port)
	}
	bold := terminal.StyleOf(w).Bold
	target, l := node.Target(), node.ListenInfo()
	requiresClientCert := l.Port == 0 && node.Settings.Value("tls-auth-clients") == "yes"
	fmt.Fprintf(w, "  Connect:  %s\n", bold(target.RedisCLI()))
	if clusterModePort := node.ClusterModeAddr().Port; clusterModePort != addr.Port {
		fmt.Fprintf(w, "            %s\n", clusterModeHint(clusterModePort))
	}
	if consoleAddr := node.ConsoleAddr(); consoleAddr != nil {
		consoleHost := host
		if !consoleAddr.IP.IsUnspecified() {
			consoleHost = consoleAddr.IP.String()
		}
		fmt.Fprintf(w, "  Console:  %s\n",
			bold(node.Server.Ports.ConsoleScheme()+net.JoinHostPort(consoleHost, strconv.Itoa(consoleAddr.Port))))
	}
	if l.Port != 0 {
		fmt.Fprintf(w, "  Bench:    %s\n", bold(cli.WithProgramName(target.Troupe("bench --peer"))))
	}
	if membership := node.DescribeCluster(); membership != "" {
		fmt.Fprintf(w, "  Cluster:  %s\n", membership)
		fmt.Fprintf(w, "            %s\n", bold(cli.WithProgramName(target.Troupe("cluster status"))))
		if warning := node.QuorumWarning(); warning != "" {
			fmt.Fprintf(w, "  %s\n", cli.WrapForTerminal(warning, w))
		}
	}
	fmt.Fprintf(w, "  Data:     %s\n", describePersistence(cfg, node.Settings.Value("save")))
	if warning := node.PersistenceWarning(); warning != "" {
		fmt.Fprintf(w, "  %s\n", cli.WrapForTerminal(warning, w))
	}
	limits := node.Server.Admission.Limits()
	if limits.ProtectedMode && limits.Users.NoAuthRequired() && l.Remote && !requiresClientCert {
		fmt.Fprintln(w, "  No password is set, so remote clients are refused (protected mode). Set one with CONFIG "+
			"SET requirepass.")
	}
	stop := "send SIGTERM" // The output goes to a log, as under systemd or Kubernetes.
	if node.Settings.Value("daemonize") == "yes" {
		stop = fmt.Sprint("kill ", os.Getpid())
	} else if terminal.IsTerminal(w) {
		stop = "Ctrl-C"
	}
	fmt.Fprintf(w, "  Stop:     %s\n", stop)
}

// clusterModeHint returns the banner line for the cluster-mode port.
func clusterModeHint(port int) string {
	return fmt.Sprintf("port %d for cluster-mode clients", port)
}
