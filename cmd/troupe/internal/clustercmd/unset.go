package clustercmd

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

func unsetCommand(node *cli.NodeClient) *cobra.Command {
	return &cobra.Command{
		Use:   "unset SETTING...",
		Short: "Return settings to the values in the nodes' flags or files",
		Long: "A value from CONFIG SET overrides the flags and files of all nodes, even after a restart. This " +
			"command removes such overrides. The values that the nodes were started with, or that CONFIG REWRITE " +
			"last wrote to their files, then apply at once. `status` lists the overrides that make a difference.",
		Args: cobra.MinimumNArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			defer node.Close()
			if _, err := node.Call(append([]string{"TROUPE", "UNSET"}, args...)...); err != nil {
				return err
			}
			fmt.Fprintf(c.OutOrStdout(), "The nodes' flags and files now decide %s.\n", strings.Join(args, ", "))
			return nil
		},
	}
}

// showOverrides writes the values from CONFIG SET that differ from the value in the flags or the file of some node.
func (v *statusView) showOverrides(w io.Writer, st *control.ClusterStatus, reports []stats.NodeReport) {
	overrides := map[string]string{}
	for i := range reports {
		for _, s := range reports[i].Vitals.Settings {
			if s.Overridden && s.Differs {
				overrides[s.Name] = s.Value
			}
		}
	}
	if len(overrides) == 0 {
		return
	}
	c := health.Cluster{Status: st, Nodes: reports}
	fmt.Fprintln(w, "\nSETTING\tCONFIG SET\tFLAG, FILE OR DEFAULT")
	for _, name := range slices.Sorted(maps.Keys(overrides)) {
		fmt.Fprintf(w, "%s\t%s\t%s\n", name, health.FormatSetting(overrides[name]), c.OwnValues(name))
	}
	fmt.Fprintln(w, v.target.Complete("To remove an override, run `troupe cluster unset SETTING`."))
}
