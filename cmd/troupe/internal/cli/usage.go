package cli

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/bench/terminal"
)

// sectionAnnotation is the flag annotation that names a flag's help section. Sections are shown in the order given by
// the sections slice.
const sectionAnnotation = "troupe_section"

var sections = []string{
	"Clients", "Users", "Client TLS", "Data", "Cluster", "Node-to-node addresses", "Node-to-node TLS", "Other",
}

// SetSection assigns flags to a help section.
func SetSection(f *pflag.FlagSet, name string, flags ...string) {
	for _, flag := range flags {
		if err := f.SetAnnotation(flag, sectionAnnotation, []string{name}); err != nil {
			panic(err) // the flag does not exist
		}
	}
}

// commonFlags lists the flags that `troupe --help` shows, with the most used first.
var commonFlags = []string{"port", "bind", "requirepass", "dir", "join"}

// Help layout, in columns. Lines longer than maxHelpWidth are hard to read.
const (
	maxHelpWidth = 96
	flagColumn   = 28 // where a flag's description starts
)

// showRootHelp prints the help of `troupe` itself, which must fit a 24-line terminal.
func showRootHelp(out io.Writer, cmd *cobra.Command) {
	style := terminal.StyleOf(out)
	fmt.Fprintf(out, "%s\n", style.Bold("Troupe: a distributed, Redis-compatible data store."))
	program := terminal.Program()
	for _, l := range [][2]string{
		{" [redis.conf]", "start a node; local nodes form a cluster"},
		{" dev", "start a local development cluster"},
		{" cluster status", "show cluster health (see cluster --help)"},
		{" top", "show live cluster activity"},
		{" backup", "save an RDB file, or inspect backups"},
		{" restore", "restore a backup, or undo a flush"},
		{" standby", "follow another cluster's backups"},
		{" import", "import data from Redis"},
		{" repair", "salvage a corrupt data directory"},
		{" cert", "create and rotate TLS certificates"},
		{" metrics", "print a dashboard or alerting rules"},
		{" diagnose", "collect an archive for a bug report"},
		{" version", "print the version"},
		{" bench --peer", "benchmark a node against redis-server"},
	} {
		fmt.Fprintf(out, "  %s%s\n", style.Bold(fmt.Sprintf("%-*s", len(program)+17, program+l[0])), l[1])
	}
	fmt.Fprintf(out, "\n%s\n", style.Bold("Common node flags (or environment variables, such as TROUPE_PORT)"))
	for _, name := range commonFlags {
		if f := cmd.Flags().Lookup(name); f != nil {
			placeholder, usage := pflag.UnquoteUsage(f)
			usage, _, _ = strings.Cut(usage, "\n")
			fmt.Fprintf(out, "  %-*s%s\n",
				flagColumn-2, strings.TrimSpace("--"+name+" "+placeholder), usage+DefaultSuffix(f))
		}
	}
	fmt.Fprintf(out, "All flags and multi-machine setup: %s\n", style.Bold(program+" node --help"))
}

// ShowHelp implements --help for every command.
func ShowHelp(cmd *cobra.Command, _ []string) {
	out := cmd.OutOrStdout()
	if !cmd.HasParent() {
		showRootHelp(out, cmd)
		return
	}
	text := cmd.Long
	if text == "" {
		text = cmd.Short + "."
	}
	fmt.Fprintf(out, "%s\n\n", reflow(terminal.ExpandHints(text), helpWidth(out)))
	_ = ShowUsage(cmd) // never fails
}

func helpWidth(out io.Writer) int { return min(terminal.Width(out), maxHelpWidth) }

// OptionalCommandAnnotation marks a command that has subcommands, but that also does something without one.
const OptionalCommandAnnotation = "troupe_optional_command"

// useLine returns a command's usage line.
func useLine(cmd *cobra.Command) string {
	if _, ok := cmd.Annotations[OptionalCommandAnnotation]; ok {
		return WithProgramName(cmd.CommandPath()) + " [COMMAND] [flags]"
	}
	if cmd.HasAvailableSubCommands() && cmd.Use != cmd.Name() && cmd.HasParent() { // It also takes arguments.
		return WithProgramName(cmd.CommandPath()) + strings.TrimPrefix(cmd.Use, cmd.Name()) + "|COMMAND [flags]"
	}
	if cmd.HasParent() && cmd.HasAvailableSubCommands() {
		return WithProgramName(cmd.CommandPath()) + " COMMAND [flags]"
	}
	return WithProgramName(cmd.UseLine())
}

// ShowUsage prints a command's usage, examples, subcommands and flags.
func ShowUsage(cmd *cobra.Command) error {
	out := cmd.OutOrStdout()
	title := func(text string) string { return terminal.StyleOf(out).Bold(text) }
	fmt.Fprintf(out, "%s\n  %s\n", title("Usage"), useLine(cmd))
	if cmd.Example != "" {
		fmt.Fprintf(out, "\n%s\n%s\n", title("Examples"), expandExamples(cmd.Example))
	}
	if cmd.HasAvailableSubCommands() {
		fmt.Fprintf(out, "\n%s\n", title("Commands"))
		for _, sub := range cmd.Commands() {
			if sub.IsAvailableCommand() {
				fmt.Fprintf(out, "  %-*s %s\n", sub.NamePadding(), sub.Name(), sub.Short)
			}
		}
	}
	for _, group := range FlagGroups(cmd) {
		fmt.Fprintf(out, "\n%s\n", title(group.Name))
		for _, f := range group.Flags {
			fmt.Fprint(out, flagLines(f, helpWidth(out)))
		}
	}
	return nil
}

// FlagGroup is a section of a command's help.
type FlagGroup struct {
	Name  string
	Flags []*pflag.Flag
}

// FlagGroups groups a command's flags by help section, in display order. Flags without a section come last, and --help
// is omitted.
func FlagGroups(cmd *cobra.Command) (groups []FlagGroup) {
	bySection, names := map[string][]*pflag.Flag{}, slices.Clone(sections)
	add := func(f *pflag.Flag) {
		name := sectionOf(f)
		if !slices.Contains(names, name) {
			names = slices.Insert(names, len(names)-1, name)
		}
		if !f.Hidden && f.Name != "help" {
			bySection[name] = append(bySection[name], f)
		}
	}
	cmd.LocalFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	for _, name := range names {
		if len(bySection[name]) > 0 {
			groups = append(groups, FlagGroup{name, bySection[name]})
		}
	}
	if len(groups) == 1 {
		groups[0].Name = "Flags"
	}
	return groups
}

// flagLines formats a flag's name, value placeholder and description. The first line of a flag's usage string is the
// short form that showRootHelp prints.
func flagLines(f *pflag.Flag, width int) string {
	placeholder, usage := pflag.UnquoteUsage(f)
	usage = terminal.ExpandHints(usage)
	head := "  --" + f.Name
	if f.Shorthand != "" {
		head = "  -" + f.Shorthand + ", --" + f.Name
	}
	if word := typeLabels[placeholder]; word != "" {
		placeholder = word
	}
	if placeholder != "" {
		head += " " + placeholder
	}
	text := strings.Split(reflow(strings.Replace(usage, "\n", "; ", 1)+DefaultSuffix(f), width-flagColumn), "\n")
	if len(head) > flagColumn-2 {
		return head + "\n" + indentLines(text)
	}
	return head + indentLines(text)[len(head):]
}

// typeLabels maps pflag's type names to the placeholders shown in help.
var typeLabels = map[string]string{
	"int": "number", "uint": "number", "float": "number", "ints": "numbers", "string": "text", "strings": "list",
	"stringArray": "text", "duration": "time",
}

func indentLines(lines []string) string {
	var b strings.Builder
	for _, l := range lines {
		fmt.Fprintf(&b, "%*s%s\n", flagColumn, "", l)
	}
	return b.String()
}

// DefaultSuffix returns a flag's default in parentheses, or "" if the default is a zero value.
func DefaultSuffix(f *pflag.Flag) string {
	switch f.DefValue {
	case "", "0", "0s", "false", "[]":
		return ""
	}
	return " (default: " + strings.Trim(f.DefValue, "[]") + ")"
}

func sectionOf(f *pflag.Flag) string {
	if name := f.Annotations[sectionAnnotation]; len(name) == 1 {
		return name[0]
	}
	return sections[len(sections)-1]
}

// exampleLine matches the start of an indented example command.
var exampleLine = regexp.MustCompile(`(?m)^( +)troupe\b`)

// expandExamples replaces "troupe" in example lines with the name by which this program was invoked.
func expandExamples(text string) string {
	return exampleLine.ReplaceAllStringFunc(text, func(s string) string {
		return strings.TrimSuffix(s, "troupe") + terminal.Program()
	})
}

// WrapForTerminal wraps text between words to the width of out. If out is not a terminal, it returns the text
// unchanged.
func WrapForTerminal(text string, out io.Writer) string {
	if !terminal.IsTerminal(out) {
		return text
	}
	var b strings.Builder
	for line := range strings.Lines(terminal.ExpandHints(text)) {
		b.WriteString(reflow(line, terminal.Width(out)) + "\n")
	}
	if strings.HasSuffix(text, "\n") {
		return b.String()
	}
	return strings.TrimSuffix(b.String(), "\n")
}

// reflow wraps the paragraphs of text to at most width columns. Indented lines are examples and are not wrapped.
func reflow(text string, width int) string {
	var b, paragraph strings.Builder
	flushParagraph := func() {
		if paragraph.Len() > 0 {
			b.WriteString(terminal.Wrap(paragraph.String(), width, "") + "\n")
			paragraph.Reset()
		}
	}
	for line := range strings.Lines(text) {
		if strings.TrimSpace(line) == "" || line[0] == ' ' {
			flushParagraph()
			b.WriteString(expandExamples(strings.TrimSuffix(line, "\n")) + "\n")
			continue
		}
		paragraph.WriteString(line)
	}
	flushParagraph()
	return strings.TrimRight(b.String(), "\n")
}
