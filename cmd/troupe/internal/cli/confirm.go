package cli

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

// Confirmation is the prompt before a destructive operation, and the --yes flag that skips it.
type Confirmation struct{ yes bool }

// AddFlag adds --yes to cmd.
func (c *Confirmation) AddFlag(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&c.yes, "yes", false, "skip the confirmation prompt")
}

var errNotConfirmed = errors.New("cancelled; nothing was changed")

// Confirm returns nil if the user accepts the warning, either with --yes or by typing yes at a terminal.
func (c *Confirmation) Confirm(cmd *cobra.Command, warning string) error {
	if c.yes {
		return nil
	}
	in := cmd.InOrStdin()
	if f, ok := in.(*os.File); !ok || !terminal.IsTerminal(f) {
		return fmt.Errorf("%s\nPass --yes to confirm", warning)
	}
	out := cmd.OutOrStdout()
	fmt.Fprintf(out, "%s\nType yes to continue: ", WrapForTerminal(warning, out))
	return readYes(in)
}

func readYes(in io.Reader) error {
	answer, _ := bufio.NewReader(in).ReadString('\n') // only the text matters
	if strings.TrimSpace(answer) != "yes" {
		return errNotConfirmed
	}
	return nil
}
