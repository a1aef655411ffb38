package nodecmd

import (
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/node/config"
)

// nodeOptions holds the flag values of `troupe node`.
type nodeOptions struct {
	cfg         *server.Config
	member      memberFlags
	level, save string
	appendOnly  cli.YesNo
	// child is true if `troupe dev` started this process, and daemon is true if daemonize did.
	child, daemon bool
}

// run starts a node, with the optional configuration file in args, and returns when the node has stopped.
func (n *nodeOptions) run(cmd *cobra.Command, args []string) (err error) {
	cfg, flags, hasFile := n.cfg, cmd.Flags(), len(args) > 0
	var notes []string
	if hasFile {
		if notes, err = readConfig(flags, cfg, args[0]); err != nil {
			return err
		}
	}
	if err := cli.RequireLocalPath(n.member.Dir); err != nil {
		return fmt.Errorf("--dir: %w", err)
	}
	if strings.EqualFold(cfg.Settings["daemonize"], "yes") && !n.daemon {
		if foregroundReason() == "" {
			return daemonize(cmd.OutOrStdout())
		}
		notes = append(notes, flagOrigin(flags.Lookup("daemonize"))+" has no effect: "+foregroundReason())
	}
	if hasFile || n.daemon { // running as a service, not interactively
		signal.Ignore(syscall.SIGHUP)
	}
	cfg.Users.Reread = usersRereader(flags, cfg)
	if err := readSecrets(flags, cfg); err != nil {
		return err
	}
	if err := n.chooseDir(flags, hasFile); err != nil {
		return err
	}
	if err := n.configure(cmd); err != nil {
		return err
	}
	for _, note := range append(notes, ignoredSettings(flags, cfg)...) {
		fmt.Fprintln(cmd.OutOrStdout(), note)
	}
	if n.child {
		cmd.SetContext(withParentLifetime(cmd.Context(), cmd.InOrStdin()))
	}
	if err = n.serve(cmd); err != nil && cfg.Settings["logfile"] != "" {
		cfg.Logger.Error("node exited with an error", "error", err)
	}
	return err
}

// chooseDir decides where the node keeps its data. As in Redis, appendonly yes without a directory means the working
// directory. With a configuration file, dir also becomes the working directory, because the file's other paths are
// relative to it.
func (n *nodeOptions) chooseDir(flags *pflag.FlagSet, hasFile bool) (err error) {
	m := &n.member
	if m.Dir == "" && flags.Changed("appendonly") && bool(n.appendOnly) {
		if m.Dir, err = os.Getwd(); err != nil {
			return fmt.Errorf("find the working directory for --appendonly yes: %w", err)
		}
	}
	if m.Dir != "" && hasFile {
		if err := os.MkdirAll(m.Dir, 0o700); err != nil {
			return fmt.Errorf("--dir: %w", err)
		}
		if err := os.Chdir(m.Dir); err != nil {
			return fmt.Errorf("--dir: %w", err)
		}
		m.Dir, err = os.Getwd()
	}
	return err
}

// portFlags lists the flags whose defaults are derived from the client port.
var portFlags = []string{"cluster-mode-port", "gossip-port", "actor-port", "peer-port", "console-port"}

// configure opens the log and fills in the parts of n.cfg that are derived from the flags.
func (n *nodeOptions) configure(cmd *cobra.Command) error {
	cfg, flags := n.cfg, cmd.Flags()
	level, ok := config.LogLevel(strings.ToLower(n.level))
	if !ok {
		return fmt.Errorf("--log-level %s: expected debug, info or warn, or a Redis level: verbose, notice or warning",
			terminal.Quote(n.level))
	}
	if strings.EqualFold(cfg.Settings["replicaof"], "no one") {
		delete(cfg.Settings, "replicaof")
	}
	if cfg.Settings["replicaof"] != "" {
		return fmt.Errorf("--replicaof %s is not supported, because every start would replace all keys in the "+
			"cluster; use `troupe import` to replicate from Redis, or --join to add this node to a cluster",
			cfg.Settings["replicaof"])
	}
	cfg.Level = new(slog.LevelVar)
	cfg.Level.Set(level)
	if err := openLog(cmd, cfg, n.child); err != nil {
		return err
	}
	cfg.PortExplicit, cfg.Console.Explicit = flags.Changed("port"), flags.Changed("console-port")
	cfg.Dump.NoLog = !usesChangeLog(flagValues(flags))
	for _, name := range portFlags {
		if !flags.Changed(name) {
			cfg.DerivedPorts = append(cfg.DerivedPorts, name)
		}
	}
	if err := n.member.apply(cfg, cmd); err != nil {
		return err
	}
	err := configureSnapshots(cfg, n.save, flags.Changed("save") || !bool(n.appendOnly))
	for name, value := range map[string]string{"save": cfg.Dump.Save, "maxmemory-policy": cfg.MaxMemoryPolicy} {
		if flags.Changed(name) { // A flag counts in the cluster's choice even if it names the default.
			cfg.Settings[name] = value
		}
	}
	// Redis loads its snapshot even without save points.
	cfg.Dump.Load = cfg.Dump.Load || setInConfigFile(flags.Lookup("save"))
	return err
}

// serve runs the node. It writes the pidfile, prints the banner, and signals readiness to a daemonizing parent.
func (n *nodeOptions) serve(cmd *cobra.Command) error {
	pid, progress := &pidFile{cfg: n.cfg}, n.cfg.Progress
	defer pid.remove()
	n.cfg.Progress = func(message string) {
		pid.write()
		progress(message)
	}
	return runNode(cmd, *n.cfg, func(cfg *server.Config, node *server.Node) {
		pid.write()
		for _, note := range overriddenSettings(cmd.Flags(), node) {
			cfg.Notify(note)
		}
		if difference := cfg.Users.Difference(node.Users(), cfg.RequirePass); difference != "" {
			cfg.Notify("Warning: " + difference + ". The cluster's users and passwords apply; change them with ACL " +
				"SETUSER, or update this node's configuration.")
		}
		printStarted(cmd, cfg, node, n.child)
		if n.daemon {
			fmt.Print(readySignal)
		}
	})
}
