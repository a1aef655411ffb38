package cli

import (
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/bench/terminal"
)

// IsBareWord reports whether an argument has neither an extension nor a directory. Such an argument is more likely a
// guessed subcommand or a node than a file to create.
func IsBareWord(arg string) bool { return arg != "-" && !strings.ContainsAny(arg, "./") }

// RequireFileName returns an error if the name of a file to create is a bare word.
func RequireFileName(path, extension string) error {
	if !IsBareWord(path) {
		return nil
	}
	return fmt.Errorf("%q does not look like a file; to write one, pass %s or %s", path,
		terminal.Quote(path+extension), terminal.Quote("./"+path))
}

// ConfirmReplace returns nil unless path is a file with contents that the user does not agree to lose.
func (c *Confirmation) ConfirmReplace(cmd *cobra.Command, path string) error {
	info, _ := os.Stat(path) // Writing the file reports any error.
	if info == nil || !info.Mode().IsRegular() || info.Size() == 0 {
		return nil
	}
	local := Confirmation{yes: c.yes} // The question concerns no cluster.
	return local.Confirm(cmd, fmt.Sprintf("%s already exists (%s, written at %s), and will be replaced.",
		terminal.Quote(path), FormatBytes(float64(info.Size())), info.ModTime().Format(time.DateTime)))
}
