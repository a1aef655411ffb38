package main

import (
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
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/admin/console"
	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/gcpolicy"
)

const nodeHelp = `Starts a node and serves Redis clients until it is told to stop (Ctrl-C or SIGTERM). Then it hands
its data over to the other nodes first, or the last one saves it in dump.rdb, which the next node that
founds a cluster in its folder reads. A second Ctrl-C ends it at once.

On one machine a user's nodes find each other and are one cluster: start as many as you like, without flags.
Nodes prove to each other that they have the same cluster secret, by default that in ~/.troupe/cluster.secret.
Over a network they join only those that they are told of, and encrypt what they say to each other.
These three, one on each machine, found a cluster as soon as all of them are there:

    troupe cert 10.0.0.1 10.0.0.2 10.0.0.3     # once
    export TROUPE_JOIN=10.0.0.1,10.0.0.2,10.0.0.3
    export TROUPE_BOOTSTRAP_EXPECT=3 TROUPE_DIR=/var/lib/troupe
    troupe --bind 10.0.0.1 --tls-dir troupe-tls/10.0.0.1

One that comes later gives --join too, and no --bootstrap-expect. Any node answers for all keys, and
` + "`troupe cluster status`" + ` shows how the cluster is. Most of the nodes that vote (at most five do) must be up.
With --dir a cluster whose nodes were all stopped or killed comes back by itself, with all keys, in whatever order they start;
without, it is founded anew.

FILE is a redis.conf. The node names each directive that has no effect here, and does not start with one that would be
unsafe to ignore. Each flag below is a directive too, and each setting of CONFIG GET is a flag. With a file the node
works in its dir, and ignores SIGHUP.

Each flag can also be given as an environment variable, such as TROUPE_GOSSIP_PORT for --gossip-port. Flags overrule
variables, and these the file.`

func nodeCommand() *cobra.Command {
	cfg := server.DefaultConfig()
	cfg.Settings = map[string]string{}
	n := &nodeOptions{cfg: &cfg, appendOnly: true}
	cmd := &cobra.Command{Use: "node [FILE]", Short: "Start a node", Long: nodeHelp, Args: optionalConfigFile, RunE: n.run}
	f := cmd.Flags()
	f.SortFlags = false
	f.IntVar(&cfg.Port, "port", cfg.Port, "`port` that clients connect to\nwithout this flag the next free one, if it is taken. "+
		"The defaults of the node's other ports follow the port that it takes")
	f.IntVar(&cfg.ClusterModePort, "cluster-mode-port", 0, "`port` for clients that are made for a Redis Cluster (--port + 1200, so 7579)\n0: any free one, which the node names when it starts")
	f.Var((*yesNo)(&cfg.ClusterEnabled), "cluster-enabled", "`yes` makes --port one for clients of a Redis Cluster, too")
	f.StringVar(&cfg.Bind, "bind", cfg.Bind, "`address` to listen on\nor several, with commas or spaces; 0.0.0.0 is all of this machine; one with - before it may be missing")
	f.StringVar(&cfg.RequirePass, "requirepass", "", "`password` that clients must give (AUTH)")
	f.IntVar(&cfg.MaxClients, "maxclients", cfg.MaxClients, "`number` of clients at most")
	f.StringVar(&cfg.MaxMemory, "maxmemory", cfg.MaxMemory, "`bytes` of data that this node may hold, such as 2gb\n0 is no limit. "+
		"The default is at most 70 % of the container's memory limit, or 0 if there is none. CONFIG SET changes it on all nodes")
	f.StringVar(&cfg.MaxMemoryPolicy, "maxmemory-policy", cfg.MaxMemoryPolicy, "`which` keys go when there is no more room\nnoeviction: none, writes are refused; "+
		"allkeys- or volatile- (those that expire) with lru, lfu or random; volatile-ttl")
	f.StringVar(&cfg.EnableDebug, "enable-debug-command", cfg.EnableDebug, "`who` may use DEBUG: no, yes, or local (clients on this machine)")
	f.StringVar(&n.save, "save", config.DefaultSave, "after `seconds changes` dump.rdb is written\nin the working folder; any number of such "+
		"pairs. The last node of a cluster writes it at its end, too, and the one that founds a cluster reads it. \"\": none of that, as with --dir")
	f.IntVar(&cfg.Console.Port, "console-port", console.DefaultPort, "`port` of the page for people, and of /metrics, /health and /ready\nthe default is --port + 2742; 0: none")
	f.StringVar(&n.level, "log-level", "warn", "`what` is logged: debug, info or warn\nto standard error; CONFIG SET loglevel changes it")
	setSection(f, "Clients", "port", "cluster-mode-port", "cluster-enabled", "bind", "requirepass", "maxclients", "enable-debug-command")
	setSection(f, "Watching", "console-port", "log-level")
	f.Var(&n.appendOnly, "appendonly", "`yes` logs every change at once, no only saves dump.rdb\n"+
		"the default is yes with --dir and no without; yes without --dir uses the working directory")
	f.StringVar(&cfg.Dump.Sync, "appendfsync", "", "`when` that is safe from a loss of power: always, everysec or no (everysec)")
	setSection(f, "Data", "maxmemory", "maxmemory-policy", "save", "appendonly", "appendfsync")
	addSettings(f, &cfg, "Clients", "unixsocket", "`path` of a Unix socket for clients\nwith --port 0 it is the only way in",
		"unixsocketperm", "its permissions, an octal `mode` such as 770 (by the umask)")
	addUserFlags(f, &cfg)
	addTLSFlags(f, &cfg, &n.member)
	n.member.add(f)
	addServiceFlags(f, n)
	f.BoolVar(&n.child, childFlag, false, "started by `troupe dev`, which greets for all nodes and ends them")
	_ = f.MarkHidden(childFlag) // it is there
	addOtherSettings(f, &cfg)
	return cmd
}

// addServiceFlags adds the flags for a node that runs as a service, or behind other addresses.
func addServiceFlags(f *pflag.FlagSet, n *nodeOptions) {
	addSettings(f, n.cfg, "Watching",
		"logfile", "`file` for the log, in place of standard error\nit is opened for each line, so logrotate needs no signal",
		"log-format", "`form` of the log: text or json (text)",
		"pidfile", "`file` that has the number of the node's process while it runs",
		"daemonize", "`yes` runs the node in the background")
	addSettings(f, n.cfg, "Addresses for clients, behind Docker or NAT",
		"cluster-announce-ip", "`address` that clients of a Redis Cluster or of Sentinel are told (that of --advertise)",
		"cluster-announce-hostname", "`name` that they are told with --cluster-preferred-endpoint-type hostname",
		"cluster-announce-port", "`port` that clients of a Redis Cluster are told (--cluster-mode-port)",
		"replica-announce-port", "`port` that clients of Sentinel are told (--port)")
	f.BoolVar(&n.daemon, daemonFlag, false, "started by daemonize")
	f.Lookup(daemonFlag).Hidden = true
}

// runNode returns when the node has ended. It calls started each time that it begins to serve.
func runNode(cmd *cobra.Command, cfg server.Config, started func(*server.Config, *server.Gateway)) error {
	slog.SetDefault(cfg.Logger)
	if err := cfg.Validate(); err != nil {
		return err
	}
	var err error
	if cfg.ContainerMemory, err = server.ContainerMemoryLimit(); err != nil {
		cfg.Logger.Warn("the container's memory limit is unknown, so maxmemory has no default: set --maxmemory", "error", err)
	}
	// Event loops keep their processors while they wait, so the rest of the program, the
	// collector too, has as many beside them as without.
	cfg.Loops, cfg.DedicatedProcs = server.DefaultLoops(), true
	if n, err := strconv.Atoi(cfg.Settings["io-threads"]); err == nil {
		cfg.Loops = n
	}
	before := runtime.GOMAXPROCS(runtime.GOMAXPROCS(0) + cfg.Loops)
	defer runtime.GOMAXPROCS(before) // tests run many nodes in one process
	cfg.Notify = func(what string) { fmt.Fprintln(cmd.OutOrStdout(), what) }
	cfg.Notify, cfg.Progress = withSystemdStatus(cfg.Notify), withSystemdStatus(cfg.Progress)
	for restart := true; restart; {
		g, err := server.Join(cmd.Context(), cfg)
		if errors.Is(err, context.Canceled) { // it was told to end before it served
			break
		}
		if err != nil {
			return err
		}
		started(&cfg, g)
		notifySystemd("READY=1\nSTATUS=It serves clients.")
		gc := gcpolicy.Start(g.CommandCounter(), cfg.Cluster != nil && cfg.Cluster.Witness)
		waitForShutdown(cmd.Context(), g)
		gc.Stop()
		if err := stopNode(g); err != nil {
			return err
		}
		if cfg, restart = g.RejoinConfig(cfg); restart {
			cfg.Notify(restartReason(&cfg))
		}
	}
	fmt.Fprintln(cmd.OutOrStdout(), "Stopped.")
	return nil
}

// stalledStopTimeout is how long a stalled node may take to stop.
const stalledStopTimeout = 30 * time.Second

// stopNode stops a node. It gives up on one that is stalled, because Stop waits for the event loops, and a process that
// neither serves nor exits is not restarted by its supervisor.
func stopNode(g *server.Gateway) error {
	stall := g.Server.Stall()
	if stall.Description == "" {
		g.Stop()
		return nil
	}
	stopped := make(chan struct{})
	go func() {
		g.Stop()
		close(stopped)
	}()
	select {
	case <-stopped:
		return nil
	case <-time.After(stalledStopTimeout):
		return fmt.Errorf("this node cannot stop cleanly, because %s: start it again", stall.Description)
	}
}

// whyAnew says why a node starts anew.
func restartReason(cfg *server.Config) string {
	if cfg.Cluster.Witness {
		return "All nodes that kept keys have ended: this witness waits for the next ones."
	}
	return "This node did not answer for a while, so others have taken over its keys: it starts anew, without any. Nothing was lost."
}

// welcome says where the node is, and what to do with it.
func printStarted(cmd *cobra.Command, cfg *server.Config, g *server.Gateway, child bool) {
	at := strings.Join(listenAddresses(g.ListenInfo()), ", ")
	fmt.Fprintf(cmd.OutOrStdout(), "Troupe listens on %s with %d shards.\n", at, len(g.Node.Env.Shards))
	if !child {
		printBanner(cmd.OutOrStdout(), g, cfg)
	}
}

// addresses returns all at which a node listens for plain clients.
func listenAddresses(l server.ListenInfo) (all []string) {
	for _, host := range l.Hosts {
		if l.Port != 0 {
			all = append(all, net.JoinHostPort(host, strconv.Itoa(l.Port)))
		}
		if l.TLSPort != 0 {
			all = append(all, net.JoinHostPort(host, strconv.Itoa(l.TLSPort))+" (TLS)")
		}
	}
	if l.Socket != "" {
		all = append(all, l.Socket)
	}
	return all
}

// insistAfter is from when on another Ctrl-C is meant as one: some shells and tools send
// a signal twice.
const forceShutdownDelay = time.Second

// awaitEnd returns when the node is to end: a signal or SHUTDOWN makes it hand its shards
// to others first. Another Ctrl-C, but no other signal, ends that at once.
func waitForShutdown(ctx context.Context, g *server.Gateway) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, shutdownSignals()...)
	defer signal.Stop(signals)
	shutdown := func(now, interrupt bool) {
		notifySystemd("STOPPING=1")
		switch {
		case now:
			g.Shutdown(true)
		case interrupt:
			g.ShutdownOnSignal("shutdown-on-sigint")
		default:
			g.ShutdownOnSignal("shutdown-on-sigterm")
		}
	}
	cancelled := ctx.Done()
	for {
		select {
		case <-g.Done():
			return
		case <-cancelled:
			cancelled = nil
			why := context.Cause(ctx) // it names a signal in its text only
			shutdown(errors.Is(why, errDevExited), strings.Contains(why.Error(), os.Interrupt.String()))
		case s := <-signals:
			shutdown(s == os.Interrupt && g.ShutdownElapsed() > forceShutdownDelay, s == os.Interrupt)
		}
	}
}

// greet tells a person what to do with a node that has started.
func printBanner(w io.Writer, g *server.Gateway, cfg *server.Config) {
	addr := g.Addr()
	host := addr.IP.String()
	if addr.IP.IsUnspecified() {
		host = "127.0.0.1"
	}
	if !cfg.PortExplicit && addr.Port != cfg.Port {
		fmt.Fprintf(w, "  Port %d was taken, so this is the next free one.\n", cfg.Port)
	}
	command := terminal.StyleOf(w).Bold
	target, l := g.Target(), g.ListenInfo()
	byCertificate := l.Port == 0 && g.Server.Config.Value("tls-auth-clients") == "yes"
	fmt.Fprintf(w, "  Connect:  %s\n", command(target.RedisCLI()))
	if slots := g.ClusterModeAddr().Port; slots != addr.Port {
		fmt.Fprintf(w, "            %s\n", clusterModeHint(slots))
	}
	if consoleAddr := g.ConsoleAddr(); consoleAddr != nil {
		at := host
		if !consoleAddr.IP.IsUnspecified() {
			at = consoleAddr.IP.String()
		}
		fmt.Fprintf(w, "  Look:     %s\n", command(g.Server.Ports.ConsoleScheme()+net.JoinHostPort(at, strconv.Itoa(consoleAddr.Port))))
	}
	if l.Port != 0 {
		fmt.Fprintf(w, "  Measure:  %s\n", command(withProgramName(target.Troupe("bench --peer"))))
	}
	if about := g.Membership(); about != "" {
		fmt.Fprintf(w, "  Cluster:  %s\n", about)
		fmt.Fprintf(w, "            %s\n", command(withProgramName(target.Troupe("cluster status"))))
		if warning := g.QuorumWarning(); warning != "" {
			fmt.Fprintf(w, "  %s\n", wrapForTerminal(warning, w))
		}
	}
	fmt.Fprintf(w, "  Data:     %s\n", describePersistence(cfg))
	if !target.Password && l.Remote && !byCertificate {
		fmt.Fprintln(w, "  No password is set, so clients on other machines are refused (protected mode): CONFIG SET requirepass sets one.")
	}
	stop := "Ctrl-C"
	if g.Server.Config.Value("daemonize") == "yes" {
		stop = fmt.Sprint("kill ", os.Getpid())
	}
	fmt.Fprintf(w, "  Stop:     %s\n", stop)
}

// forClusterClients tells at which port a node is one of a Redis Cluster.
func clusterModeHint(port int) string {
	return fmt.Sprintf("port %d for clients that are made for a Redis Cluster", port)
}
