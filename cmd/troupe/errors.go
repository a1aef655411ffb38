package main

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

// misuse is an error in what was typed: how the command is used is shown with it.
type usageError struct {
	cmd  *cobra.Command
	text string
}

func (m *usageError) Error() string { return m.text }

// explain writes an error for the person who typed the command.
func formatError(err error) string {
	text := "troupe: " + err.Error() + "\n"
	var m *usageError
	if errors.As(err, &m) {
		text += fmt.Sprintf("Usage:  %s\nHelp:   %s --help\n", useLine(m.cmd), withProgramName(m.cmd.CommandPath()))
	}
	return text
}

// typed is a command line, which begins with troupe, as it is to be typed here.
func withProgramName(line string) string {
	return terminal.Program() + strings.TrimPrefix(line, "troupe")
}

// explainMisuse makes a command and those below it say what is wrong with their
// words, and which variable of the environment a wrong value is from.
func installUsageErrors(cmd *cobra.Command) {
	cmd.SetFlagErrorFunc(flagError)
	if check := cmd.Args; check != nil {
		cmd.Args = func(c *cobra.Command, args []string) error {
			if check(c, args) == nil {
				return nil
			}
			return argsError(c, args)
		}
	}
	if run := cmd.RunE; run != nil {
		cmd.RunE = func(c *cobra.Command, args []string) error { return withOrigins(c.Flags(), run(c, args)) }
	}
	for _, sub := range cmd.Commands() {
		installUsageErrors(sub)
	}
}

// wrongWords says what is wrong with words that are no flags.
func argsError(cmd *cobra.Command, args []string) error {
	_, wants, _ := strings.Cut(cmd.Use, " ")
	switch {
	case len(args) > 1 && (!cmd.HasParent() || wants == "[FILE]") && optionalConfigFile(cmd, args[:1]) == nil:
		return &usageError{cmd, terminal.Quote(args[1]) + ": give one file, and put a flag's value in quotes if it has spaces"}
	case wants == "[FILE]":
		return &usageError{cmd, terminal.Quote(args[0]) + ": node takes flags and a configuration file only"}
	case cmd.HasSubCommands():
		return &usageError{cmd, "unknown command " + terminal.Quote(args[0]) + suggestCommand(cmd, args[0])}
	case wants == "":
		return &usageError{cmd, terminal.Quote(args[0]) + ": " + cmd.Name() + " takes flags only"}
	}
	return &usageError{cmd, cmd.Name() + ": give " + wants}
}

// meantCommand finds what a mistyped command may have been, also below other ones: who
// types `troupe status` looks for `troupe cluster status`.
func suggestCommand(cmd *cobra.Command, word string) string {
	for level := cmd.Commands(); len(level) > 0; {
		var names []string
		var below []*cobra.Command
		for _, c := range level {
			names, below = append(names, c.Name()), append(below, c.Commands()...)
		}
		if found := terminal.Closest(word, names); found != "" {
			return ": did you mean `" + level[slices.Index(names, found)].CommandPath() + "`?"
		}
		level = below
	}
	return ""
}

// wrongFlag says what is wrong with a flag that could not be read.
func flagError(cmd *cobra.Command, err error) error {
	var unknown *pflag.NotExistError
	var value *pflag.InvalidValueError
	var missing *pflag.ValueRequiredError
	switch {
	case errors.As(err, &unknown) && unknown.GetSpecifiedShortnames() != "":
		return &usageError{cmd, "unknown flag -" + unknown.GetSpecifiedShortnames()}
	case errors.As(err, &unknown):
		name := unknown.GetSpecifiedName()
		text := "unknown flag --" + name
		if found := terminal.Closest(name, flagNames(cmd.Flags())); found != "" {
			text += ": did you mean --" + found + "?"
		}
		return &usageError{cmd, text}
	case errors.As(err, &value):
		return &usageError{cmd, fmt.Sprintf("--%s %s: %s", value.GetFlag().Name, terminal.Quote(value.GetValue()), expectedValue(value.GetFlag(), value.Unwrap()))}
	case errors.As(err, &missing):
		what, _ := pflag.UnquoteUsage(missing.GetFlag())
		return &usageError{cmd, fmt.Sprintf("--%s: its %s is missing", missing.GetFlag().Name, what)}
	}
	return &usageError{cmd, err.Error()}
}

func flagNames(flags *pflag.FlagSet) (names []string) {
	flags.VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	return names
}

// wanted says what a flag takes that could not read its value.
func expectedValue(f *pflag.Flag, err error) string {
	switch f.Value.Type() {
	case "int", "uint64", "intSlice":
		return "give a whole number"
	case "float64":
		return "give a number"
	case "bool":
		return "give true or false"
	case "duration":
		return "give a time such as 500ms, 30s or 5m"
	}
	return err.Error()
}

// variable is the environment variable of a flag.
func envName(flag string) string {
	return "TROUPE_" + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

// fromVariable is the annotation of flags whose value is from the environment.
const fromEnvAnnotation = "troupe_from_variable"

// servicePort is what Kubernetes and Docker put into X_PORT for a service named X: for
// one named troupe, or troupe-gossip, that is the name of a flag's variable.
var servicePort = regexp.MustCompile(`^(tcp|udp|sctp)://.+:\d+$`)

// fromEnvironment sets each flag that was not given from its TROUPE_ variable. An empty
// one gives nothing, as where a file of settings leaves a value out.
func fromEnvironment(flags *pflag.FlagSet) error {
	var failed error
	flags.VisitAll(func(f *pflag.Flag) {
		value := os.Getenv(envName(f.Name))
		service := strings.HasSuffix(f.Name, "port") && servicePort.MatchString(value)
		if _, none := f.Annotations[noEnvAnnotation]; none || f.Changed || value == "" || failed != nil || service || f.Name == "help" || f.Name == "version" {
			return // images have TROUPE_VERSION
		}
		if err := flags.Set(f.Name, value); err != nil {
			var wrong *pflag.InvalidValueError
			if errors.As(err, &wrong) {
				err = errors.New(expectedValue(f, wrong.Unwrap()))
			}
			failed = fmt.Errorf("environment variable %s=%s: %w", envName(f.Name), terminal.Quote(value), err)
			return
		}
		_ = flags.SetAnnotation(f.Name, fromEnvAnnotation, nil) // the flag is there
	})
	return failed
}

// withOrigins adds to an error that names flags from which variables, or lines of the file, they are.
func withOrigins(flags *pflag.FlagSet, err error) error {
	if err == nil {
		return nil
	}
	var variables, lines []string
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Changed || !regexp.MustCompile(`--`+f.Name+`\b[^-]`).MatchString(err.Error()+" ") {
			return
		}
		if _, environment := f.Annotations[fromEnvAnnotation]; environment {
			variables = append(variables, envName(f.Name))
		}
		lines = append(lines, f.Annotations[fromFileAnnotation]...)
	})
	if len(variables) > 0 {
		err = fmt.Errorf("%w (from the environment: %s)", err, strings.Join(variables, ", "))
	}
	if len(lines) > 0 {
		err = fmt.Errorf("%w (from %s)", err, strings.Join(lines, ", "))
	}
	return err
}
