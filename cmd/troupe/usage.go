package main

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

// section is the annotation of flags that help shows together; the order is that in
// which sections are named here.
const sectionAnnotation = "troupe_section"

var sections = []string{"Clients", "Users", "Encryption for clients", "Data", "Cluster", "Addresses between nodes", "Encryption between nodes", "Others"}

// under puts flags into a section of the help.
func setSection(f *pflag.FlagSet, name string, flags ...string) {
	for _, flag := range flags {
		if err := f.SetAnnotation(flag, sectionAnnotation, []string{name}); err != nil {
			panic(err) // there is no such flag
		}
	}
}

// firstFlags are those that `troupe --help` shows: what is asked for most, in the order in
// which it is.
var commonFlags = []string{
	"port", "bind", "requirepass", "maxclients", "dir", "join", "bootstrap-expect", "advertise", "log-level", "version",
}

// Columns of help. Lines longer than maxHelpWidth are hard to read.
const (
	maxHelpWidth = 96
	flagColumn   = 28 // where the text of a flag begins
)

// firstPage is the help of `troupe` itself, on which a terminal of 24 lines has room.
func showRootHelp(out io.Writer, cmd *cobra.Command) {
	style := terminal.StyleOf(out)
	fmt.Fprintf(out, "%s\n\n", style.Bold("Troupe, a Redis made of actors: any client, any keys, any number of nodes."))
	program := terminal.Program()
	for _, l := range [][2]string{
		{" [redis.conf]", "start a node; several find each other"},
		{" dev", "start a whole cluster, to try things with"},
		{" cluster status", "see a cluster; cluster --help: steer it"},
		{" bench --peer", "measure a node beside a redis-server"},
	} {
		fmt.Fprintf(out, "  %s%s\n", style.Bold(fmt.Sprintf("%-*s", len(program)+17, program+l[0])), l[1])
	}
	fmt.Fprintf(out, "\n%s\n", style.Bold("Flags of a node, each also a variable such as TROUPE_PORT"))
	for _, name := range commonFlags {
		if f := cmd.Flags().Lookup(name); f != nil {
			what, usage := pflag.UnquoteUsage(f)
			usage, _, _ = strings.Cut(usage, "\n")
			fmt.Fprintf(out, "  %-*s%s\n", flagColumn-2, strings.TrimSpace("--"+name+" "+what), usage+defaultSuffix(f))
		}
	}
	fmt.Fprintf(out, "\nAll flags, and clusters over a network: %s\n", style.Bold(program+" node --help"))
}

// showHelp is --help of every command.
func showHelp(cmd *cobra.Command, _ []string) {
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
	_ = showUsage(cmd) // never fails
}

func helpWidth(out io.Writer) int { return min(terminal.Width(out), maxHelpWidth) }

// useLine is how a command is used.
func useLine(cmd *cobra.Command) string {
	if cmd.HasParent() && cmd.HasAvailableSubCommands() {
		return withProgramName(cmd.CommandPath()) + " COMMAND [flags]"
	}
	return withProgramName(cmd.UseLine())
}

// showUsage shows how a command is used, and its flags by sections.
func showUsage(cmd *cobra.Command) error {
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
				fmt.Fprintf(out, "  %-12s%s\n", sub.Name(), sub.Short)
			}
		}
	}
	for _, group := range flagGroups(cmd) {
		fmt.Fprintf(out, "\n%s\n", title(group.name))
		for _, f := range group.flags {
			fmt.Fprint(out, flagLines(f, helpWidth(out)))
		}
	}
	return nil
}

type flagGroup struct {
	name  string
	flags []*pflag.Flag
}

// flagGroups are a command's flags by sections, which are in the order of sections; what
// is in none comes last. Who reads them has found --help.
func flagGroups(cmd *cobra.Command) (groups []flagGroup) {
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
			groups = append(groups, flagGroup{name, bySection[name]})
		}
	}
	if len(groups) == 1 {
		groups[0].name = "Flags"
	}
	return groups
}

// flagLines are the lines of a flag: its name and its value's, and what it does. The first
// line of its usage is what the first page shows.
func flagLines(f *pflag.Flag, width int) string {
	what, usage := pflag.UnquoteUsage(f)
	usage = terminal.ExpandHints(usage)
	head := "  --" + f.Name
	if f.Shorthand != "" {
		head = "  -" + f.Shorthand + ", --" + f.Name
	}
	if word := typeLabels[what]; word != "" {
		what = word
	}
	if what != "" {
		head += " " + what
	}
	text := strings.Split(reflow(strings.Replace(usage, "\n", "; ", 1)+defaultSuffix(f), width-flagColumn), "\n")
	if len(head) > flagColumn-2 {
		return head + "\n" + indented(text)
	}
	return head + indented(text)[len(head):]
}

// valueWords are for people what pflag calls by Go's types.
var typeLabels = map[string]string{
	"int": "number", "uint": "number", "float": "number", "ints": "numbers", "string": "text", "strings": "list", "stringArray": "text", "duration": "time",
}

func indented(lines []string) string {
	var b strings.Builder
	for _, l := range lines {
		fmt.Fprintf(&b, "%*s%s\n", flagColumn, "", l)
	}
	return b.String()
}

// initial is the default of a flag, if it has one that says something.
func defaultSuffix(f *pflag.Flag) string {
	switch f.DefValue {
	case "", "0", "0s", "false", "[]":
		return ""
	}
	return " (" + strings.Trim(f.DefValue, "[]") + ")"
}

func sectionOf(f *pflag.Flag) string {
	if name := f.Annotations[sectionAnnotation]; len(name) == 1 {
		return name[0]
	}
	return sections[len(sections)-1]
}

// exampleLine is an indented command.
var exampleLine = regexp.MustCompile(`(?m)^( +)troupe\b`)

// typedLines makes examples what is to be typed here.
func expandExamples(text string) string {
	return exampleLine.ReplaceAllStringFunc(text, func(s string) string { return strings.TrimSuffix(s, "troupe") + terminal.Program() })
}

// lines breaks the lines of a text between words where a terminal would break them
// anywhere.
func wrapForTerminal(text string, out io.Writer) string {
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

// flow fills lines of at most width columns with the paragraphs of a text. Indented
// lines are examples, and stay.
func reflow(text string, width int) string {
	var b, paragraph strings.Builder
	end := func() {
		if paragraph.Len() > 0 {
			b.WriteString(terminal.Wrap(paragraph.String(), width, "") + "\n")
			paragraph.Reset()
		}
	}
	for line := range strings.Lines(text) {
		if strings.TrimSpace(line) == "" || line[0] == ' ' {
			end()
			b.WriteString(expandExamples(strings.TrimSuffix(line, "\n")) + "\n")
			continue
		}
		paragraph.WriteString(line)
	}
	end()
	return strings.TrimRight(b.String(), "\n")
}
