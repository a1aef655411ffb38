package main

import (
	"cmp"
	"fmt"
	"log/slog"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/gateway"
	"github.com/troupedb/troupe/gateway/settings"
)

// nodeStart is what the flags of a node say.
type nodeStart struct {
	cfg         *gateway.Config
	member      memberFlags
	level, save string
	appendOnly  yesNo
	// child and daemon tell that `troupe dev` or daemonize has started this process.
	child, daemon bool
}

// run starts a node, with the configuration file that args may name, and returns when it has ended.
func (n *nodeStart) run(cmd *cobra.Command, args []string) (err error) {
	cfg, flags, hasFile := n.cfg, cmd.Flags(), len(args) > 0
	var notes []string
	if hasFile {
		if notes, err = readConfig(flags, cfg, args[0]); err != nil {
			return err
		}
	}
	if err := requireLocalPath(n.member.Dir); err != nil {
		return fmt.Errorf("--dir: %w", err)
	}
	if strings.EqualFold(cfg.Settings["daemonize"], "yes") && !n.daemon {
		if whyForeground() == "" {
			return daemonize(cmd.OutOrStdout())
		}
		notes = append(notes, origin(flags.Lookup("daemonize"))+" has no effect: "+whyForeground())
	}
	if hasFile || n.daemon { // a service, not a try in a terminal
		signal.Ignore(syscall.SIGHUP)
	}
	if err := readSecrets(flags, cfg); err != nil {
		return err
	}
	if hasFile {
		if err := n.enterDir(flags); err != nil {
			return err
		}
	}
	if err := n.configure(cmd); err != nil {
		return err
	}
	for _, note := range append(notes, withoutEffect(flags, cfg)...) {
		fmt.Fprintln(cmd.OutOrStdout(), note)
	}
	if n.child {
		cmd.SetContext(untilOver(cmd.Context(), cmd.InOrStdin()))
	}
	if err = n.serve(cmd); err != nil && cfg.Settings["logfile"] != "" {
		cfg.Logger.Error("the node cannot start", "error", err)
	}
	return err
}

// enterDir makes dir the working folder, as Redis does: other paths of its files are relative to that.
func (n *nodeStart) enterDir(flags *pflag.FlagSet) (err error) {
	m, wantsLog := &n.member, flags.Changed("appendonly") && bool(n.appendOnly)
	if m.Dir != "" || wantsLog {
		dir := cmp.Or(m.Dir, ".")
		if err := cmp.Or(os.MkdirAll(dir, 0o700), os.Chdir(dir)); err != nil {
			return fmt.Errorf("--dir: %w", err)
		}
		if m.Dir, err = os.Getwd(); m.isolated && !wantsLog {
			m.Dir = "" // it only saves its keys there
		}
	}
	if m.Dir == "" && n.cfg.Dump.Sync != "" { // Redis's usual file has it without a log too
		n.cfg.Settings["appendfsync"], n.cfg.Dump.Sync = n.cfg.Dump.Sync, ""
	}
	return err
}

// configure completes the node's configuration.
func (n *nodeStart) configure(cmd *cobra.Command) error {
	cfg, flags := n.cfg, cmd.Flags()
	at, ok := settings.LogLevel(strings.ToLower(n.level))
	if !ok {
		return fmt.Errorf("--log-level %s: give debug, info or warn, or Redis's words: verbose, notice, warning", terminal.Quote(n.level))
	}
	if cfg.Settings["replicaof"] != "" {
		return fmt.Errorf("--replicaof %s: a node does not start as a replica, as each start would replace the keys of its whole cluster; "+
			"`troupe import` follows a Redis, and --join makes the node part of a cluster", cfg.Settings["replicaof"])
	}
	cfg.Level = new(slog.LevelVar)
	cfg.Level.Set(at)
	if err := openLog(cmd, cfg, n.child); err != nil {
		return err
	}
	cfg.PortGiven, cfg.Console.Given = flags.Changed("port"), flags.Changed("console-port")
	if err := n.member.apply(cfg, cmd); err != nil {
		return err
	}
	cfg.Dump.NoLog = !bool(n.appendOnly)
	err := keepKeys(cfg, n.save, flags.Changed("save"))
	cfg.Dump.Read = cfg.Dump.Read || inFile(flags.Lookup("save")) // Redis reads its file without save points too
	return err
}

// serve runs the node, and tells those who wait for it.
func (n *nodeStart) serve(cmd *cobra.Command) error {
	pid, progress := &pidFile{cfg: n.cfg}, n.cfg.Progress
	defer pid.remove()
	n.cfg.Progress = func(news string) {
		pid.write()
		progress(news)
	}
	return runNode(cmd, *n.cfg, func(cfg *gateway.Config, g *gateway.Gateway) {
		pid.write()
		for _, note := range overruled(cmd.Flags(), g) {
			cfg.Say(note)
		}
		if welcome(cmd, cfg, g, n.child); n.daemon {
			fmt.Print(serving)
		}
	})
}
