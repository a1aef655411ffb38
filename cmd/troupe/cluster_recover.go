package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/gateway/control"
)

// recoverTimeout is how long `troupe cluster recover` waits for the surviving nodes to resume service. They normally
// find each other within seconds.
const recoverTimeout = 30 * time.Second

const splitBrainWarning = "Make sure that the missing nodes are really stopped. If they are only unreachable from " +
	"here, you will end up with two clusters that both accept writes (split brain)."

func recoverCommand(node *nodeClient) *cobra.Command {
	var confirmer confirmation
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
			defer node.close()
			return recoverCluster(c, node, &confirmer)
		},
	}
	confirmer.addFlag(cmd)
	return cmd
}

func recoverCluster(c *cobra.Command, node *nodeClient, confirmer *confirmation) error {
	st, err := node.status()
	if err != nil {
		return err
	}
	m := st.Missing
	if m == nil {
		return errors.New("this node has quorum, so there is nothing to recover; to remove a node that is " +
			"permanently down, run `troupe cluster remove NODE`")
	}
	if m.Rejection != "" {
		return errors.New("a recovery could cause a split brain: " + m.Rejection)
	}
	if err := confirmer.confirm(c,
		fmt.Sprintf("Missing nodes: %s, with %s and %s that no other node has.\n"+
			"Recovering without them permanently loses these keys, even if the nodes come back.\n"+
			splitBrainWarning,
			strings.Join(m.Nodes, ", "), plural(m.Shards, "shard"), formatKeys(m.Keys))); err != nil {
		return err
	}
	if _, err := node.call("TROUPE", "RECOVER", "YES"); err != nil {
		return err
	}
	return waitUntilAvailable(c.Context(), node, c.OutOrStdout())
}

// waitUntilAvailable waits until all shards are available, and shows the count in the meantime.
func waitUntilAvailable(ctx context.Context, node *nodeClient, out io.Writer) error {
	p := progressLine{w: out, isTerminal: terminal.IsTerminal(out)}
	for end := time.Now().Add(recoverTimeout); ; {
		st, err := node.status()
		if err != nil {
			return p.finish(err)
		}
		summary := fmt.Sprintf("%d of %d shards are available", availableShards(st), len(st.Shards))
		if allShardsAvailable(st) {
			result := fmt.Sprintf("Recovery complete: %s, %s, all available.",
				plural(len(st.Nodes), "node"), plural(len(st.Shards), "shard"))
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
