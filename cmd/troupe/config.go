package main

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/config/conf"
)

// Each setting is a flag, and each flag is a directive of the configuration file. So a value has one way into the node. The
// command line overrules the environment, and that overrules the file.

// fromFile is the annotation of flags whose value is from the file. It has the file's name and the line.
const fromFileAnnotation = "troupe_from_file"

// unsafeToIgnore has the directives that stop the start, with what to do instead.
var unsafeToIgnore = map[string]string{
	"loadmodule":     "Troupe cannot run Redis modules: remove this line if no client needs the module",
	"rename-command": "commands keep their names here: forbid them with a line such as `user default on >PASSWORD ~* &* +@all -flushall`",
	"sentinel":       "nodes need no Sentinel, and answer its clients themselves: give the file of a redis-server",
}

// manyWords has the directives that take several arguments, besides those that are lists.
var multiArgDirectives = []string{
	"bind", "client-output-buffer-limit", "latency-tracking-info-percentiles", "oom-score-adj-values", "replicaof", "save",
	"rdma-bind", "shutdown-on-sigint", "shutdown-on-sigterm",
}

// secrets are the flags whose value can be in a file of its own, which the flag NAME-file names.
var secretFlags = []string{"requirepass", "masterauth", "alert-webhook"}

// addOtherSettings adds a hidden flag for each setting that has none yet, and the flags for secrets.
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
			f.VarPF(settingFlag{cfg, s.Name}, s.Name, "", "`value`").Hidden = true
		}
	}
	addForeignFlags(f)
	for _, name := range secretFlags {
		f.String(name+"-file", "", "`file` that has the value of --"+name)
		setSection(f, "Secrets", name+"-file")
	}
}

// atMostAFile checks the words of a node. One that does not look like a file is a mistyped command.
func optionalConfigFile(cmd *cobra.Command, args []string) error {
	if len(args) == 1 {
		if info, err := os.Stat(args[0]); strings.ContainsAny(args[0], "./") || err == nil && !info.IsDir() {
			return nil
		}
	}
	return cobra.NoArgs(cmd, args)
}

// readConfig gives flags that have no value yet those of a file. It returns a message for each value that it replaces.
func readConfig(flags *pflag.FlagSet, cfg *server.Config, path string) (notes []string, err error) {
	directives, err := conf.Read(path)
	if err != nil {
		return nil, err
	}
	for _, d := range directives {
		if closest := closestArgs(d.Name, d.Args); !slices.Equal(closest, d.Args) {
			given := d.Value()
			d.Args = closest
			notes = append(notes, fmt.Sprintf("%s: %s %s is not supported; using %q", d.Location(), d.Name, given, d.Value()))
		}
		if err := setDirective(flags, &d); err != nil {
			return nil, fmt.Errorf("%s: %s: %w", d.Location(), terminal.Quote(d.Name), err) // its value may be a secret
		}
	}
	cfg.Settings[config.ConfigFile], err = filepath.Abs(path)
	return notes, err
}

func setDirective(flags *pflag.FlagSet, d *conf.Directive) error {
	if why := unsafeToIgnore[d.Name]; why != "" {
		return errors.New(why)
	}
	f, value := flags.Lookup(d.Name), d.Value()
	if f == nil {
		if found := terminal.Closest(d.Name, flagNames(flags)); found != "" {
			return fmt.Errorf("unknown directive; the closest one is %s", found)
		}
		return errors.New("unknown directive")
	}
	switch _, list := f.Value.(pflag.SliceValue); {
	case len(d.Args) == 0 && d.Name != "save":
		return errors.New("its value is missing")
	case len(d.Args) > 1 && !list && !slices.Contains(multiArgDirectives, f.Name):
		return errors.New("give one value, in quotes if it has spaces; a comment needs a line of its own")
	case f.Changed && !inFile(f):
		return nil
	case f.Value.Type() == "stringSlice":
		value = strings.Join(d.Args, ",")
	case f.Value.Type() == "bool":
		var on yesNo
		if err := on.Set(value); err != nil {
			return err
		}
		value = fmt.Sprint(bool(on))
	}
	if err := flags.Set(f.Name, value); err != nil {
		return errors.New(expectedValue(f, errors.Unwrap(err)))
	}
	return flags.SetAnnotation(f.Name, fromFileAnnotation, []string{d.Location()})
}

func inFile(f *pflag.Flag) bool { return len(f.Annotations[fromFileAnnotation]) > 0 }

// origin names a flag as it was given: with its line of the file, or with dashes.
func flagOrigin(f *pflag.Flag) string {
	if inFile(f) {
		return f.Annotations[fromFileAnnotation][0] + ": " + f.Name
	}
	return "--" + f.Name
}

// readSecrets sets flags from the files that are named for them. A line break at the end is not part of a secret.
func readSecrets(flags *pflag.FlagSet, cfg *server.Config) error {
	for _, name := range secretFlags {
		f, file := flags.Lookup(name), flags.Lookup(name+"-file")
		if file.Value.String() == "" {
			continue
		}
		switch {
		case f.Changed && inFile(f) == inFile(file):
			return fmt.Errorf("--%s and --%s: give one of them", f.Name, file.Name)
		case f.Changed && inFile(file):
			continue
		}
		text, err := os.ReadFile(file.Value.String())
		secret := strings.TrimRight(string(text), "\r\n")
		if err == nil && secret == "" {
			err = fmt.Errorf("%s is empty", file.Value)
		}
		if err := cmp.Or(err, flags.Set(name, secret)); err != nil {
			return fmt.Errorf("--%s: %w", file.Name, err)
		}
		cfg.Settings[config.SecretsInFiles] += " " + name
	}
	return nil
}

// withoutEffect returns a line for each setting that was given and that nothing obeys.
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

// overruled returns a line for each setting that was given and for which the cluster has another value.
func overriddenSettings(flags *pflag.FlagSet, g *server.Gateway) (notes []string) {
	for _, c := range g.Server.Config.Changes() {
		if f := flags.Lookup(c.Name); f.Changed && c.Name != "replication-factor" { // the node tells of that one itself
			notes = append(notes, flagOrigin(f)+" has no effect: the cluster has another value, which CONFIG SET changes")
		}
	}
	if f, shards := flags.Lookup("shards"), len(g.Node.Env.Shards); f.Changed && f.Value.String() != strconv.Itoa(shards) {
		notes = append(notes, fmt.Sprintf("%s has no effect: the cluster was created with %d shards", flagOrigin(f), shards))
	}
	return notes
}
