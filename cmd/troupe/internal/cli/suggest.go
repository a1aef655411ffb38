package cli

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

// CompleteSuggestions wraps every subcommand that connects to a node, so that the commands suggested in its output and
// errors include the user's connection flags.
func CompleteSuggestions(cmd *cobra.Command) {
	if run := cmd.RunE; run != nil {
		cmd.RunE = func(c *cobra.Command, args []string) error {
			if c.Flags().Lookup("socket") == nil { // The command lacks the flags of NodeClient.AddFlags.
				return run(c, args)
			}
			target := TargetOf(c.Flags())
			c.SetOut(completingWriter{c.OutOrStdout(), target})
			return target.CompleteError(run(c, args))
		}
	}
	for _, sub := range cmd.Commands() {
		CompleteSuggestions(sub)
	}
}

// TargetOf builds a suggest.Target from the connection flags defined by NodeClient.AddFlags.
func TargetOf(flags *pflag.FlagSet) suggest.Target {
	value := func(name string) string { return flags.Lookup(name).Value.String() }
	port, _ := flags.GetInt("port") // The flag exists and is an integer.
	t := suggest.Target{
		Host: value("host"), Port: port, Socket: value("socket"), User: value("user"),
		Password: value("pass") != "" && value("pass") != os.Getenv(redisCLIAuthEnv),
		Files:    suggest.Files{CACert: value("cacert"), Cert: value("cert"), Key: value("key")},
	}
	t.PassFile = value("pass-file")
	if dir := value("tls-dir"); dir != "" {
		t.Files = FilesIn(dir)
	}
	t.TLS = value("tls") == "true" || t.Files != suggest.Files{}
	return t
}

// completingWriter adds the target's connection flags to the suggested commands in the text written to it.
type completingWriter struct {
	out    io.Writer
	target suggest.Target
}

func (w completingWriter) Write(p []byte) (int, error) {
	if _, err := io.WriteString(w.out, w.target.Complete(string(p))); err != nil {
		return 0, err
	}
	return len(p), nil
}

// Unwrap lets package terminal find out whether the output is a terminal.
func (w completingWriter) Unwrap() io.Writer { return w.out }

func readPassword(c *cobra.Command) (string, error) {
	if f, ok := c.InOrStdin().(*os.File); ok && terminal.IsTerminal(f) {
		fmt.Fprint(c.ErrOrStderr(), "Password: ")
		defer fmt.Fprintln(c.ErrOrStderr())
		return terminal.ReadPassword(f)
	}
	line, err := bufio.NewReader(c.InOrStdin()).ReadString('\n')
	if line != "" && errors.Is(err, io.EOF) {
		err = nil
	}
	return strings.TrimRight(line, "\r\n"), err
}
