package clustercmd

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/node/control"
)

func shrinkCommand(node *cli.NodeClient) *cobra.Command {
	d := drainer{node: node}
	var running string
	var statefulSet bool
	cmd := &cobra.Command{
		Use:   "shrink N",
		Short: "Drain all but the first N nodes and wait until they are empty",
		Long: "Drains all but the first N nodes, in the order that `status` shows (node-2 before node-10). " +
			"Witnesses are not counted. The Helm chart runs this command before it removes pods.\n" + drainHelp,
		Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			keep, err := strconv.Atoi(args[0])
			if err != nil || keep < 1 {
				return fmt.Errorf("%q: expected the number of nodes to keep, at least 1", args[0])
			}
			defer node.Close()
			st, err := node.Status()
			if (err != nil || !st.Quorum) && running != "" {
				if n, dnsErr := countAddresses(c.Context(), running); dnsErr == nil && n <= keep {
					fmt.Fprintf(c.OutOrStdout(), "The cluster is unavailable, and has %s. Nothing to drain.\n",
						cli.Plural(n, "running node"))
					return nil
				}
			}
			if err != nil {
				return err
			}
			nodes := slices.DeleteFunc(sortedNodes(st.Nodes), func(n *control.NodeStatus) bool { return n.Witness })
			surplus := nodes[min(keep, len(nodes)):]
			if statefulSet {
				if surplus, err = surplusPods(nodes, keep, d.force); err != nil {
					return err
				}
			}
			if len(surplus) == 0 {
				fmt.Fprintf(c.OutOrStdout(), "The cluster has %s. Nothing to drain.\n", cli.Plural(len(nodes), "node"))
				return nil
			}
			return d.drain(c, st, surplus)
		},
	}
	d.addFlags(cmd)
	cmd.Flags().StringVar(&running, "running", "", "DNS `name` that has the addresses of all running nodes; if it "+
		"has at most N, the command succeeds even if the cluster is unavailable")
	cmd.Flags().BoolVar(&statefulSet, "stateful-set", false, "the nodes are named after the pods of a StatefulSet; "+
		"drain those whose number is N or higher, provided that the others can keep the keys")
	return cmd
}

// surplusPods returns the nodes whose pods a StatefulSet with keep pods lacks. It fails if one of the others is still
// drained from an operation that failed. Unless force is set, it also refuses to gather the keys in the memory of one
// pod, because the same upgrade or rollback may restart that pod.
func surplusPods(nodes []*control.NodeStatus, keep int, force bool) (surplus []*control.NodeStatus, _ error) {
	var remaining []*control.NodeStatus
	for _, n := range nodes {
		switch ordinal, err := strconv.Atoi(n.Name[strings.LastIndexByte(n.Name, '-')+1:]); {
		case err != nil:
			return nil, fmt.Errorf("node %s is not named after a pod of a StatefulSet", nodeName(n))
		case ordinal >= keep:
			surplus = append(surplus, n)
		case isDraining(n):
			return nil, fmt.Errorf("%s has been drained, but is among the pods that remain; return it to service "+
				"with `kubectl delete pod %[1]s`, and try again", n.Name)
		default:
			remaining = append(remaining, n)
		}
	}
	if len(surplus) > 0 && len(remaining) == 1 && !remaining[0].OnDisk && !force {
		return nil, fmt.Errorf("nothing was drained, because all keys would be only in the memory of %s, and be lost "+
			"when that pod restarts. To accept that, pass --force, or forceShrink=true to the chart", remaining[0].Name)
	}
	return surplus, nil
}
