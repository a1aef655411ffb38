package cli

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/bench/terminal"
)

// UsageError is an error in the command line. It is printed with the command's usage.
type UsageError struct {
	Cmd  *cobra.Command
	Text string
}

func (e *UsageError) Error() string { return e.Text }

// FormatError formats an error for the command-line user.
func FormatError(err error) string {
	text := "troupe: " + err.Error() + "\n"
	var usageErr *UsageError
	if errors.As(err, &usageErr) {
		text += fmt.Sprintf("Usage:  %s\nHelp:   %s --help\n",
			useLine(usageErr.Cmd), WithProgramName(usageErr.Cmd.CommandPath()))
	}
	return text
}

// WithProgramName replaces the leading "troupe" in a command line with the name by which this program was invoked.
func WithProgramName(line string) string {
	return terminal.Program() + strings.TrimPrefix(line, "troupe")
}

// InstallUsageErrors makes cmd and its subcommands explain invalid arguments and flags. If an invalid value came from
// an environment variable or a file, the error names that source.
func InstallUsageErrors(cmd *cobra.Command) {
	cmd.SetFlagErrorFunc(flagError)
	if check := cmd.Args; check != nil {
		cmd.Args = func(c *cobra.Command, args []string) error {
			if check(c, args) == nil {
				return nil
			}
			return ArgsError(c, args)
		}
	}
	if run := cmd.RunE; run != nil {
		cmd.RunE = func(c *cobra.Command, args []string) error { return withOrigins(c.Flags(), run(c, args)) }
	}
	for _, sub := range cmd.Commands() {
		InstallUsageErrors(sub)
	}
}

// ArgsError explains what is wrong with the positional arguments.
func ArgsError(cmd *cobra.Command, args []string) error {
	_, argSyntax, _ := strings.Cut(cmd.Use, " ")
	switch {
	case len(args) > 1 && (!cmd.HasParent() || argSyntax == "[FILE]") && OptionalConfigFile(cmd, args[:1]) == nil:
		return &UsageError{
			cmd, terminal.Quote(args[1]) + ": expected only one file; quote a flag value that contains spaces",
		}
	case argSyntax == "[FILE]":
		return &UsageError{cmd, terminal.Quote(args[0]) + ": node accepts only flags and a configuration file"}
	case cmd.HasSubCommands():
		return &UsageError{cmd, "unknown command " + terminal.Quote(args[0]) + SuggestCommand(cmd, args[0])}
	case argSyntax == "":
		return &UsageError{cmd, terminal.Quote(args[0]) + ": " + cmd.Name() + " accepts only flags"}
	}
	return &UsageError{cmd, cmd.Name() + ": expected " + argSyntax}
}

// missingCommands holds advice for the commands that users may expect, but that do not exist.
var missingCommands = map[string]string{
	"undrain": "a drain cannot be cancelled; wait until the node is empty and restart it, and it rejoins as a " +
		"new member",
}

// flagSynonyms maps the names that other systems use to the flags that they correspond to. Their spelling is closer to
// unrelated flags.
var flagSynonyms = map[string]string{
	"replica": "replication-factor", "replicas": "replication-factor", "cluster-replicas": "replication-factor",
	"copies": "replication-factor",
}

// ClosestFlag returns the name of the flag that an unknown name most likely stands for, or "".
func ClosestFlag(flags *pflag.FlagSet, name string) string {
	if synonym := flagSynonyms[name]; synonym != "" && flags.Lookup(synonym) != nil {
		return synonym
	}
	return terminal.Closest(name, flagNames(flags))
}

// SuggestCommand returns a suggestion for a mistyped command. It also searches nested commands, so that `troupe status`
// suggests `troupe cluster status`.
func SuggestCommand(cmd *cobra.Command, word string) string {
	if advice := missingCommands[word]; advice != "" {
		return ": " + advice
	}
	for level := cmd.Commands(); len(level) > 0; {
		var names []string
		var nextLevel []*cobra.Command
		for _, c := range level {
			names, nextLevel = append(names, c.Name()), append(nextLevel, c.Commands()...)
		}
		if found := terminal.Closest(word, names); found != "" {
			return ": did you mean `" + level[slices.Index(names, found)].CommandPath() + "`?"
		}
		level = nextLevel
	}
	return ""
}

// flagError explains a flag parsing error.
func flagError(cmd *cobra.Command, err error) error {
	var unknownErr *pflag.NotExistError
	var valueErr *pflag.InvalidValueError
	var missingErr *pflag.ValueRequiredError
	switch {
	case errors.As(err, &missingErr) && missingErr.GetSpecifiedShortnames() == "h":
		return pflag.ErrHelp
	case errors.Is(err, errNoHost):
		return &UsageError{cmd, errNoHost.Error()}
	case errors.As(err, &unknownErr) && unknownErr.GetSpecifiedShortnames() != "":
		return &UsageError{cmd, "unknown flag -" + unknownErr.GetSpecifiedShortnames()}
	case errors.As(err, &unknownErr):
		name := unknownErr.GetSpecifiedName()
		text := "unknown flag --" + name
		if found := ClosestFlag(cmd.Flags(), name); found != "" {
			text += ": did you mean --" + found + "?"
		}
		return &UsageError{cmd, text}
	case errors.As(err, &valueErr):
		return &UsageError{
			cmd, fmt.Sprintf("--%s %s: %s", valueErr.GetFlag().Name, terminal.Quote(valueErr.GetValue()),
				ExpectedValue(valueErr.GetFlag(), valueErr.Unwrap())),
		}
	case errors.As(err, &missingErr):
		placeholder, _ := pflag.UnquoteUsage(missingErr.GetFlag())
		return &UsageError{cmd, fmt.Sprintf("--%s: missing %s", missingErr.GetFlag().Name, placeholder)}
	}
	return &UsageError{cmd, err.Error()}
}

func flagNames(flags *pflag.FlagSet) (names []string) {
	flags.VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	return names
}

// ExpectedValue describes the values that f accepts, for use in a parse error. For a custom flag type it returns the
// text of err.
func ExpectedValue(f *pflag.Flag, err error) string {
	switch f.Value.Type() {
	case "int", "uint64", "intSlice":
		return "expected a whole number"
	case "float64":
		return "expected a number"
	case "bool":
		return "expected true or false"
	case "duration":
		return "expected a duration such as 500ms, 30s or 5m"
	}
	return err.Error()
}

// EnvName returns the name of a flag's environment variable.
func EnvName(flag string) string {
	return "TROUPE_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// fromEnvAnnotation marks a flag whose value came from the environment.
const fromEnvAnnotation = "troupe_from_env"

// servicePort matches the value, such as tcp://10.0.0.1:6379, that Kubernetes and Docker put in the variable X_PORT for
// a service named X. A service named troupe or troupe-gossip therefore sets TROUPE_PORT or TROUPE_GOSSIP_PORT, and such
// a value must not be applied to the flag.
var servicePort = regexp.MustCompile(`^(tcp|udp|sctp)://.+:\d+$`)

// fromEnvironment sets each unset flag from its TROUPE_ variable. An empty variable counts as unset, because
// environment files often leave values blank.
func fromEnvironment(flags *pflag.FlagSet) error {
	var firstErr error
	// A socket takes precedence over an address, so its variable must yield to an address on the command line.
	hasAddress := slices.ContainsFunc([]string{"host", "port", "uri"}, flags.Changed)
	flags.VisitAll(func(f *pflag.Flag) {
		value := os.Getenv(EnvName(f.Name))
		isServiceAddr := strings.HasSuffix(f.Name, "port") && servicePort.MatchString(value)
		if _, noEnv := f.Annotations[NoEnvAnnotation]; noEnv || f.Changed || value == "" || firstErr != nil ||
			isServiceAddr || f.Name == "socket" && hasAddress ||
			f.Name == "help" || f.Name == "version" {
			return // "version" is skipped because container images may set TROUPE_VERSION
		}
		if err := flags.Set(f.Name, value); err != nil {
			var invalid *pflag.InvalidValueError
			if errors.As(err, &invalid) {
				err = errors.New(ExpectedValue(f, invalid.Unwrap()))
			}
			firstErr = fmt.Errorf("environment variable %s=%s: %w", EnvName(f.Name), terminal.Quote(value), err)
			return
		}
		_ = flags.SetAnnotation(f.Name, fromEnvAnnotation, nil) // the flag exists
	})
	return firstErr
}

// withOrigins finds the flags that err mentions. If any were set by an environment variable or a configuration file
// line, it appends those sources to the error.
func withOrigins(flags *pflag.FlagSet, err error) error {
	if err == nil {
		return nil
	}
	var variables, lines []string
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Changed || !regexp.MustCompile(`--`+f.Name+`\b[^-]`).MatchString(err.Error()+" ") {
			return
		}
		if setInEnvironment(f) {
			variables = append(variables, EnvName(f.Name))
		}
		lines = append(lines, f.Annotations[FromFileAnnotation]...)
	})
	if len(variables) > 0 {
		err = fmt.Errorf("%w (from the environment: %s)", err, strings.Join(variables, ", "))
	}
	if len(lines) > 0 {
		err = fmt.Errorf("%w (from %s)", err, strings.Join(lines, ", "))
	}
	return err
}

// NoEnvAnnotation marks a flag that has no environment variable.
const NoEnvAnnotation = "troupe_no_env"

// FromFileAnnotation marks a flag whose value came from the configuration file. It holds the file name and line number.
const FromFileAnnotation = "troupe_from_file"

// OptionalConfigFile validates a node's positional arguments. An argument that does not look like a file is treated as
// a mistyped command.
func OptionalConfigFile(cmd *cobra.Command, args []string) error {
	if len(args) == 1 {
		if info, err := os.Stat(args[0]); strings.ContainsAny(args[0], "./") || err == nil && !info.IsDir() {
			return nil
		}
	}
	return cobra.NoArgs(cmd, args)
}
