package clustercmd

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

func keyPatternCommand(node *cli.NodeClient) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "key-pattern",
		Short: "Manage the patterns that keep related keys on one shard",
		Long: "The part of a key that a pattern matches acts as the key's hash tag. With bull:*:, all keys that " +
			"begin with bull:mail: are on one shard, which makes scripts and transactions on them faster.\n" +
			"If keys match the pattern, stop the clients that use them, and pass --rename-keys.",
		Example: "  troupe cluster key-pattern add 'bull:*:'",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	cmd.AddCommand(listKeyPatternsCommand(node),
		changeKeyPatternCommand(node, "add", "Add a key pattern", "Key pattern %s is active.\n"),
		changeKeyPatternCommand(node, "remove", "Remove a key pattern", "Key pattern %s was removed.\n"))
	return cmd
}

func listKeyPatternsCommand(node *cli.NodeClient) *cobra.Command {
	return &cobra.Command{
		Use:   "list",
		Short: "Print the key patterns, one per line",
		Args:  cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			defer node.Close()
			st, err := node.Status()
			if err != nil {
				return err
			}
			for _, pattern := range st.KeyPatterns {
				fmt.Fprintln(c.OutOrStdout(), pattern)
			}
			return nil
		},
	}
}

// changeKeyPatternCommand returns the command for one verb of TROUPE KEY-PATTERN. done formats its result.
func changeKeyPatternCommand(node *cli.NodeClient, verb, short, done string) *cobra.Command {
	var renameKeys bool
	var confirmer cli.Confirmation
	cmd := &cobra.Command{
		Use:   verb + " PATTERN",
		Short: short,
		Args:  cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			defer node.Close()
			node.ExtraReplyTime = cli.KeyPatternSearchTime
			out := c.OutOrStdout()
			pattern, err := topology.ParseKeyPattern(args[0])
			if err != nil {
				return err
			}
			if renameKeys {
				if err := confirmer.Confirm(c, "The keys that match "+suggest.Quote(args[0])+" will have other names "+
					"during the change, so clients will find them missing. Stop those clients first."); err != nil {
					return err
				}
				r := patternRename{node, pattern, verb, progressLine{w: out, isTerminal: terminal.IsTerminal(out)}}
				err = r.progress.finish(r.run(c.Context()))
			} else {
				_, err = node.Call("TROUPE", "KEY-PATTERN", verb, args[0])
			}
			if err == nil {
				fmt.Fprintf(out, done, suggest.Quote(args[0]))
			}
			return err
		},
	}
	cmd.Flags().BoolVar(&renameKeys, "rename-keys", false,
		"give the matching keys temporary names during the change; stop the clients that use them first")
	confirmer.AddFlag(cmd, node)
	return cmd
}

func showKeyPatterns(w io.Writer, st *control.ClusterStatus) {
	var quoted []string
	for _, pattern := range st.KeyPatterns {
		quoted = append(quoted, suggest.Quote(pattern))
	}
	if len(quoted) > 0 {
		fmt.Fprintf(w, "\nKey patterns: %s\n", strings.Join(quoted, " "))
	}
}
