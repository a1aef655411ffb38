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

// confirmation is the question before what destroys data, and the flag that answers it.
type confirmation struct{ yes bool }

func (q *confirmation) addFlag(c *cobra.Command) {
	c.Flags().BoolVar(&q.yes, "yes", false, "do it without a question, for scripts")
}

var errNotConfirmed = errors.New("nothing was done")

// ask says what will be lost and returns nil if the user wants that: with --yes, or by
// typing yes at a terminal.
func (q *confirmation) confirm(c *cobra.Command, warning string) error {
	if q.yes {
		return nil
	}
	in := c.InOrStdin()
	if f, ok := in.(*os.File); !ok || !terminal.IsTerminal(f) {
		return fmt.Errorf("%s\nGive --yes if that is meant", warning)
	}
	out := c.OutOrStdout()
	fmt.Fprintf(out, "%s\nType yes to go on: ", wrapForTerminal(warning, out))
	return readYes(in)
}

func readYes(in io.Reader) error {
	answer, _ := bufio.NewReader(in).ReadString('\n') // without an end it is no yes
	if strings.TrimSpace(answer) != "yes" {
		return errNotConfirmed
	}
	return nil
}
