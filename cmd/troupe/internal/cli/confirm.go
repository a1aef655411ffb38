package cli

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/gateway/node/control"
)

// Confirmation is the prompt before a destructive operation, and the --yes flag that skips it.
type Confirmation struct {
	yes  bool
	node *NodeClient
}

// AddFlag adds --yes to cmd. node leads to the cluster that cmd changes, and is nil if cmd changes only local files.
func (c *Confirmation) AddFlag(cmd *cobra.Command, node *NodeClient) {
	c.node = node
	cmd.Flags().BoolVar(&c.yes, "yes", false, "skip the confirmation prompt")
}

var errNotConfirmed = errors.New("cancelled; nothing was changed")

// Confirm returns nil if the user accepts the warning, either with --yes or by typing yes at a terminal. The prompt
// begins with the name and the size of the cluster, because the user may have connected to the wrong one.
func (c *Confirmation) Confirm(cmd *cobra.Command, warning string) error {
	if c.yes {
		return nil
	}
	if c.node != nil {
		warning = c.node.describeCluster() + "\n" + warning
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

// describeCluster returns a sentence that identifies the node's cluster, as far as the user may see its status.
func (n *NodeClient) describeCluster() string {
	st, err := n.Status()
	if err != nil {
		return fmt.Sprintf("The cluster at %s has %s. Its name is unknown: %v.",
			n.Addr(), FormatKeys(n.countKeys()), err)
	}
	keys := int64(control.Unknown)
	if st.Quorum && !slices.ContainsFunc(st.Shards, func(s control.ShardStatus) bool { return !s.Up }) {
		keys = n.countKeys()
	}
	if keys == control.Unknown {
		keys = st.TotalKeys()
	}
	return fmt.Sprintf("Cluster %q at %s has %s and %s.", cmp.Or(st.Name, "troupe"), n.Addr(),
		Plural(len(st.Nodes), "node"), FormatKeys(keys))
}

// countKeys returns the current number of keys in all databases, or control.Unknown.
func (n *NodeClient) countKeys() (total int64) {
	text, err := n.Call("INFO", "keyspace", "cluster")
	if err != nil || strings.Contains(text, "cluster_enabled:1") { // In cluster mode, a node counts only its own keys.
		return control.Unknown
	}
	for line := range strings.Lines(text) {
		var db, keys int64
		if _, err := fmt.Sscanf(line, "db%d:keys=%d", &db, &keys); err == nil {
			total += keys
		}
	}
	return total
}
