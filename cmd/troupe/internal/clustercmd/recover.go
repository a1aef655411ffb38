package clustercmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/node/control"
)

// recoverTimeout is how long `troupe cluster recover` waits for the surviving nodes to resume service. They normally
// find each other within seconds.
const recoverTimeout = 30 * time.Second

const splitBrainWarning = "Make sure that the missing nodes are really stopped. If they are only unreachable from " +
	"here, you will end up with two clusters that both accept writes (split brain)."

const volumeWarning = "A node that runs with an empty --dir also counts as missing. If its volume is only " +
	"unmounted, mount it and restart the node instead."

const staleWarning = "The surviving nodes may be stale. If a majority of the voters continued without " +
	"them, every shard loses the writes since then. Afterwards, add the missing keys from the last point " +
	"before the recovery with `troupe restore URL --at TIME --merge`."

func recoverCommand(node *cli.NodeClient) *cobra.Command {
	var confirmer cli.Confirmation
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Recover from a permanent loss of quorum",
		Long: "A cluster that has lost its majority of voters stops serving keys, because the missing nodes might " +
			"still be serving them. If those nodes will never return, run this command against a surviving node. " +
			"The shards of the missing nodes fail over to replicas on the survivors, and those without such a " +
			"replica restart empty. The command shows what will be lost and asks for confirmation.\n\n" +
			splitBrainWarning,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			defer node.Close()
			return recoverCluster(c, node, &confirmer)
		},
	}
	confirmer.AddFlag(cmd, node)
	return cmd
}

func recoverCluster(c *cobra.Command, node *cli.NodeClient, confirmer *cli.Confirmation) error {
	st, err := node.Status()
	if err != nil {
		return err
	}
	prompt, err := recoveryPrompt(st)
	if err != nil {
		return err
	}
	if err := confirmer.Confirm(c, prompt); err != nil {
		return err
	}
	if _, err := node.Call("TROUPE", "RECOVER", "YES"); err != nil {
		return err
	}
	return waitUntilAvailable(c.Context(), node, c.OutOrStdout())
}

// recoveryPrompt describes what a recovery would lose. It returns an error if a recovery is not possible on the node.
func recoveryPrompt(st *control.ClusterStatus) (string, error) {
	m := st.Missing
	switch {
	case m == nil:
		return "", errors.New("this node has quorum, so there is nothing to recover; to remove a node that is " +
			"permanently down, run `troupe cluster remove NODE`")
	case m.Rejection != "":
		return "", errors.New("a recovery could cause a split brain: " + m.Rejection)
	case m.Refusal != "":
		return "", errors.New(m.Refusal)
	case st.LacksCatalog() && m.Newest != nil:
		return "", fmt.Errorf("this node has lost its catalog, so a recovery here would discard the other nodes' "+
			"data; %s has the catalog, so run `%s`", m.Newest.Name, m.Newest.RecoverCommand())
	case len(m.Nodes) == 0 && len(m.WithoutCatalog) == 0:
		return "", errors.New("no node is missing, so there is nothing to recover; wait for the leader election")
	}
	var lines []string
	if len(m.Nodes) > 0 {
		lines = append(lines, fmt.Sprintf("Missing nodes: %s, with %s and %s that no other node has.",
			strings.Join(m.Nodes, ", "), cli.Plural(m.Shards, "shard"), cli.FormatKeys(m.Keys)),
			"Recovering without them permanently loses these keys, even if the nodes come back.",
			volumeWarning, splitBrainWarning)
	}
	if len(m.WithoutCatalog) > 0 && !st.LacksCatalog() {
		lines = append(lines, "Nodes without a catalog: "+strings.Join(m.WithoutCatalog, ", ")+
			". They keep their data and receive the recovered catalog.")
	}
	lines = append(lines, staleWarning)
	if m.Newest != nil {
		lines = append(lines, fmt.Sprintf("%s has a newer catalog and will perform the recovery, so this summary may "+
			"be outdated. For an accurate one, run `%s` instead.", m.Newest.Name, m.Newest.RecoverCommand()))
	}
	return strings.Join(lines, "\n"), nil
}

// waitUntilAvailable waits until all shards are available, and shows the count in the meantime.
func waitUntilAvailable(ctx context.Context, node *cli.NodeClient, out io.Writer) error {
	p := progressLine{w: out, isTerminal: terminal.IsTerminal(out)}
	for end := time.Now().Add(recoverTimeout); ; {
		st, err := node.Status()
		// A node that is switching to the recovered cluster has no status for a moment.
		summary := "waiting for this node to join the recovered cluster"
		if err == nil {
			summary = fmt.Sprintf("%d of %d shards are available", availableShards(st), len(st.Shards))
		} else if time.Now().After(end) {
			return p.finish(err)
		}
		if err == nil && allShardsAvailable(st) {
			result := fmt.Sprintf("Recovery complete: %s, %s, all available.",
				cli.Plural(len(st.Nodes), "node"), cli.Plural(len(st.Shards), "shard"))
			if len(st.Losses) > 0 {
				result += " Some data was lost; see `troupe cluster status`."
			}
			return p.finish(nil, result)
		}
		if time.Now().After(end) {
			return p.finish(fmt.Errorf("recovery has started but not finished: %s\n"+
				"Track progress with `troupe cluster status --watch`", summary))
		}
		p.show(summary)
		select {
		case <-ctx.Done():
			return p.finish(errors.New("the recovery continues; track progress with `troupe cluster status --watch`"))
		case <-time.After(pollInterval):
		}
	}
}

func availableShards(st *control.ClusterStatus) (n int) {
	for i := range st.Shards {
		if st.Shards[i].Up {
			n++
		}
	}
	return n
}
