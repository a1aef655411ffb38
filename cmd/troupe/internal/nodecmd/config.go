package nodecmd

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/config/conf"
)

// Every setting has a flag, and every flag is also a configuration file directive, so all values reach the node through
// the flag set. The command line overrides the environment, which overrides the file.

// unsafeToIgnore lists the unsupported directives that prevent startup, each with advice on what to do instead.
var unsafeToIgnore = map[string]string{
	"loadmodule": "Troupe cannot load modules, but has JSON, search, time series and the probabilistic types " +
		"built in; replace their arguments with settings such as bf-error-rate, ts-retention-policy and " +
		"search-timeout, and remove any other module that no client needs",
	"rename-command": "commands cannot be renamed; deny them with an ACL rule instead, such as `user default on " +
		">PASSWORD ~* &* +@all -flushall`",
	"sentinel": "Troupe does not need Sentinel and serves Sentinel clients itself; use a redis-server " +
		"configuration file instead",
}

// builtInModules lists the usual file names of the modules whose commands Troupe has.
var builtInModules = []string{"rejson.so", "librejson.so", "redisbloom.so", "redistimeseries.so", "redisearch.so"}

// loadsBuiltInModule reports whether d is a loadmodule line that is safe to ignore. A module's arguments would not be.
func loadsBuiltInModule(d *conf.Directive) bool {
	return d.Name == "loadmodule" && len(d.Args) == 1 && slices.Contains(builtInModules, filepath.Base(d.Args[0]))
}

// multiArgDirectives lists the directives that take several arguments although their flags are not list-valued.
var multiArgDirectives = []string{
	"bind", "client-output-buffer-limit", "latency-tracking-info-percentiles", "oom-score-adj-values", "replicaof",
	"save",
	"rdma-bind", "shutdown-on-sigint", "shutdown-on-sigterm",
}

// secretFlags lists the flags whose value can be read from a file with --NAME-file.
var secretFlags = []string{"requirepass", "masterauth", "alert-webhook"}

// addOtherSettings adds a hidden flag for each setting that has no flag yet. It also registers directive aliases, the
// foreign directives, and the --NAME-file flags for secrets.
func addOtherSettings(f *pflag.FlagSet, cfg *server.Config) {
	names := maps.Clone(directiveAliases)
	for _, s := range config.All() {
		if s.Alias != "" {
			names[s.Alias] = s.Name
		}
	}
	f.SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		return pflag.NormalizedName(cmp.Or(names[name], name))
	})
	for _, s := range config.All() {
		if f.Lookup(s.Name) == nil {
			f.VarPF(SettingFlag{cfg, s.Name}, s.Name, "", "`value`").Hidden = true
		}
	}
	addForeignFlags(f)
	for _, name := range secretFlags {
		f.String(name+"-file", "", "`file` that contains the value of --"+name)
		cli.SetSection(f, "Secrets", name+"-file")
	}
}

// readConfig applies a configuration file to the flags that are still unset. It replaces an unsupported value with the
// closest supported value, and returns a note for each replacement.
func readConfig(flags *pflag.FlagSet, cfg *server.Config, path string) (notes []string, err error) {
	directives, err := conf.Read(path)
	if err != nil {
		return nil, err
	}
	for _, d := range directives {
		if loadsBuiltInModule(&d) {
			notes = append(notes, fmt.Sprintf("%s: %s is not loaded, because its commands are built in",
				d.Location(), filepath.Base(d.Args[0])))
			continue
		}
		if closest := closestArgs(d.Name, d.Args); !slices.Equal(closest, d.Args) {
			original := d.Value()
			d.Args = closest
			notes = append(notes,
				fmt.Sprintf("%s: %s %s is not supported; using %q", d.Location(), d.Name, original, d.Value()))
		}
		if err := setDirective(flags, &d); err != nil {
			// Omit the value, which may be a secret.
			return nil, fmt.Errorf("%s: %s: %w", d.Location(), terminal.Quote(d.Name), err)
		}
	}
	cfg.Settings[config.ConfigFile], err = filepath.Abs(path)
	return notes, err
}

func setDirective(flags *pflag.FlagSet, d *conf.Directive) error {
	if advice := unsafeToIgnore[d.Name]; advice != "" {
		return errors.New(advice)
	}
	f, value := flags.Lookup(d.Name), d.Value()
	if f == nil {
		if found := cli.ClosestFlag(flags, d.Name); found != "" {
			return fmt.Errorf("unknown directive; did you mean %s?", found)
		}
		return errors.New("unknown directive")
	}
	switch _, isList := f.Value.(pflag.SliceValue); {
	case len(d.Args) == 0 && d.Name != "save":
		return errors.New("missing value")
	case len(d.Args) > 1 && !isList && !slices.Contains(multiArgDirectives, f.Name):
		return errors.New("expected one value; quote a value that contains spaces, and put comments on their own line")
	case f.Changed && !setInConfigFile(f): // The command line and the environment override the file.
		return nil
	case f.Value.Type() == "stringSlice":
		value = strings.Join(d.Args, ",")
	case f.Value.Type() == "bool":
		var on cli.YesNo
		if err := on.Set(value); err != nil {
			return err
		}
		value = fmt.Sprint(bool(on))
	}
	if err := flags.Set(f.Name, value); err != nil {
		return errors.New(cli.ExpectedValue(f, errors.Unwrap(err)))
	}
	return flags.SetAnnotation(f.Name, cli.FromFileAnnotation, []string{d.Location()})
}

func setInConfigFile(f *pflag.Flag) bool { return len(f.Annotations[cli.FromFileAnnotation]) > 0 }

// flagOrigin describes where a flag was set, as "FILE:LINE: name" for a configuration file and as "--name" otherwise.
func flagOrigin(f *pflag.Flag) string {
	if setInConfigFile(f) {
		return f.Annotations[cli.FromFileAnnotation][0] + ": " + f.Name
	}
	return "--" + f.Name
}

// readSecrets sets each secret flag from its --NAME-file.
func readSecrets(flags *pflag.FlagSet, cfg *server.Config) error {
	for _, name := range secretFlags {
		f, file := flags.Lookup(name), flags.Lookup(name+"-file")
		if file.Value.String() == "" {
			continue
		}
		switch {
		case f.Changed && setInConfigFile(f) == setInConfigFile(file):
			return fmt.Errorf("--%s and --%s cannot be combined", f.Name, file.Name)
		case f.Changed && setInConfigFile(file): // --NAME overrides NAME-file in the configuration file.
			continue
		}
		secret, err := cli.ReadSecretFile(file.Value.String())
		if err := cmp.Or(err, flags.Set(name, secret)); err != nil {
			return fmt.Errorf("--%s: %w", file.Name, err)
		}
		cfg.Settings[config.SecretsInFiles] += " " + name
	}
	return nil
}

// ignoredSettings returns a message for each setting that was specified but has no effect. It also deletes the fixed
// settings from cfg, so that the node uses their defaults.
func ignoredSettings(flags *pflag.FlagSet, cfg *server.Config) (notes []string) {
	for _, s := range config.All() {
		if f := flags.Lookup(s.Name); f.Changed && s.NoEffectReason != "" {
			notes = append(notes, flagOrigin(f)+" has no effect: "+s.NoEffectReason)
		}
		if s.Fixed {
			delete(cfg.Settings, s.Name)
		}
	}
	return append(notes, ineffectiveFlags(flags)...)
}

// overriddenSettings returns a message for each specified setting that is overridden by the cluster's existing value.
func overriddenSettings(flags *pflag.FlagSet, node *server.Node) (notes []string) {
	for _, c := range node.Settings.Changes() {
		// The node reports a replication factor mismatch itself, and requirepass may be any current password.
		if f := flags.Lookup(c.Name); f.Changed && c.Name != "replication-factor" && c.Name != "requirepass" {
			notes = append(notes, flagOrigin(f)+" has no effect: the cluster already has a different value; "+
				adviceToChange(node, c.Name))
		}
	}
	// A smaller number is not reported, because the cluster may have started with it and split since.
	f, shards := flags.Lookup("shards"), node.Coordinator.Shards.Topology.Load().Shards()
	if initial, _ := strconv.Atoi(f.Value.String()); f.Changed && initial > shards {
		notes = append(notes,
			fmt.Sprintf("%s has no effect: the cluster already exists, and has %d shards", flagOrigin(f), shards))
	}
	f, patterns := flags.Lookup("key-patterns"), node.Coordinator.Shards.Topology.Load().KeyPatterns()
	if slices.ContainsFunc(strings.Fields(f.Value.String()), func(text string) bool { return !patterns.Has(text) }) {
		notes = append(notes, flagOrigin(f)+" has no effect: the cluster already exists; use TROUPE KEY-PATTERN ADD")
	}
	return notes
}

// adviceToChange says how to put the node's own value of a setting in force.
func adviceToChange(node *server.Node, name string) string {
	fromFlags := func(o config.Origin) bool { return o.Name == name && !o.Overridden }
	if slices.ContainsFunc(node.Settings.Origins(), fromFlags) {
		return "that changes once most data nodes have been started with the new one"
	}
	if _, err := node.Settings.Removable([][]byte{[]byte(name)}); err != "" {
		return "use CONFIG SET to change it"
	}
	return node.Target().Complete(fmt.Sprintf("remove it with `troupe cluster unset %s`", name))
}
