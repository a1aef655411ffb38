package main

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/bench/terminal"
)

// confirmation is the prompt before a destructive operation, and the --yes flag that skips it.
type confirmation struct{ yes bool }

func (c *confirmation) addFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.yes, "yes", false, "skip the confirmation prompt")
}

var errNotConfirmed = errors.New("cancelled; nothing was changed")

// confirm returns nil if the user accepts the warning, either with --yes or by typing yes at a terminal.
func (c *confirmation) confirm(cmd *cobra.Command, warning string) error {
	if c.yes {
		return nil
	}
	in := cmd.InOrStdin()
	if f, ok := in.(*os.File); !ok || !terminal.IsTerminal(f) {
		return fmt.Errorf("%s\nPass --yes to confirm", warning)
	}
	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "%s\nType yes to continue: ", wrapForTerminal(warning, out))
	return readYes(in)
}

func readYes(in io.Reader) error {
	answer, _ := bufio.NewReader(in).ReadString('\n') // only the text matters
	if strings.TrimSpace(answer) != "yes" {
		return errNotConfirmed
	}
	return nil
}
