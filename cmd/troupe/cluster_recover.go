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
	"github.com/troupedb/troupe/gateway/session"
)

// recoverWait is how long the nodes that are left may take to serve again: they find each
// other within seconds.
const recoverTimeout = 30 * time.Second

func recoverCommand(node *nodeClient) *cobra.Command {
	var confirmer confirmation
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Go on without most of the nodes, when they are gone for good",
		Long: "Where more than half of the nodes that vote are gone, those that are left serve no keys, as the others might.\n" +
			"If they never come back, say this to one that is left: all that are there go on with the keys they have, and the\n" +
			"shards of the missing ones begin empty. It says what is lost, and asks before that.\n" +
			"Be sure that the missing nodes have ended: if they only cannot be reached from here, there are two clusters then.",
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
		return errors.New("this node is in touch with most of the cluster, so there is nothing to recover: " +
			"a node that is down for good is removed with `troupe cluster remove NODE`")
	}
	if err := confirmer.confirm(c, fmt.Sprintf("Missing: %s, with %s and %s that only they had.\n"+
		"If the cluster goes on without them these keys are lost for good, even if they come back.",
		strings.Join(m.Nodes, ", "), plural(m.Shards, "shard"), formatKeys(m.Keys))); err != nil {
		return err
	}
	if _, err := node.call("TROUPE", "RECOVER", "YES"); err != nil {
		return err
	}
	return waitUntilServed(c.Context(), node, c.OutOrStdout())
}

// awaitServed shows how many shards are served until all are.
func waitUntilServed(ctx context.Context, node *nodeClient, out io.Writer) error {
	p := progressLine{w: out, isTerminal: terminal.IsTerminal(out)}
	for end := time.Now().Add(recoverTimeout); ; {
		st, err := node.status()
		if err != nil {
			return p.finish(err)
		}
		summary := fmt.Sprintf("%d of %d shards are served", servedShards(st), len(st.Shards))
		if allServed(st) {
			return p.finish(nil, fmt.Sprintf("The cluster goes on: %s, %s, all served.", plural(len(st.Nodes), "node"), plural(len(st.Shards), "shard")))
		}
		if time.Now().After(end) {
			return p.finish(fmt.Errorf("the cluster goes on, and not all of it serves yet: %s\nSee `troupe cluster status --watch`", summary))
		}
		p.show(summary)
		select {
		case <-ctx.Done():
			return p.finish(nil, "It goes on: see `troupe cluster status --watch`.")
		case <-time.After(pollInterval):
		}
	}
}

func servedShards(st *session.ClusterStatus) (n int) {
	for i := range st.Shards {
		if st.Shards[i].Up {
			n++
		}
	}
	return n
}
