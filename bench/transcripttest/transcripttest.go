// Package transcripttest runs the transcripts of a state machine with github.com/cockroachdb/datadriven.
//
// A transcript is a list of events that are separated by empty lines. An event consists of optional comments, one or
// more commands on a line each, a line of four dashes, and the expected output. The test flag -rewrite replaces the
// expected output with the actual one.
package transcripttest

import (
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

// A Machine executes one command, and returns its output with or without a final newline.
type Machine func(command string) string

// Run runs each file in the directory testdata as a subtest, on a new Machine that start returns.
func Run(t *testing.T, start func() Machine) {
	t.Helper()
	datadriven.Walk(t, "testdata", func(t *testing.T, path string) {
		run := start()
		datadriven.RunTest(t, path, func(_ *testing.T, event *datadriven.TestData) string {
			var outputs []string
			for _, command := range commands(event) {
				if output := run(command); output != "" {
					outputs = append(outputs, strings.TrimSuffix(output, "\n"))
				}
			}
			return strings.Join(outputs, "\n")
		})
	})
}

// commands returns the commands of an event as text. The library has parsed only the first one.
func commands(event *datadriven.TestData) []string {
	words := []string{event.Cmd}
	for _, arg := range event.CmdArgs {
		words = append(words, arg.String())
	}
	lines := []string{strings.Join(words, " ")}
	for line := range strings.Lines(event.Input) {
		lines = append(lines, strings.TrimSpace(line))
	}
	return lines
}
