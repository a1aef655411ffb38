package clustercmd

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/terminal"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// topRows is the number of commands and keys that `troupe top` shows.
const topRows = 8

// TopCommand returns `troupe top`.
func TopCommand() *cobra.Command {
	node := &cli.NodeClient{}
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Show live cluster activity",
		Long: "Shows the cluster's health, the load on each node, and the most time-consuming commands and keys. It " +
			"refreshes every second until Ctrl-C.\nThe web console, whose URL each node prints at startup, shows the " +
			"same and more.",
		Args:    cobra.NoArgs,
		PreRunE: node.FallBackToLocalNode,
		RunE: func(c *cobra.Command, _ []string) error {
			defer node.Close()
			if _, err := node.Status(); err != nil {
				return err
			}
			t := top{statusView: statusView{
				node: node, out: c.OutOrStdout(), style: terminal.StyleOf(c.OutOrStdout()),
				target: cli.TargetOf(c.Flags()),
			}}
			return watchStatus(c.Context(), node, c.OutOrStdout(), t.show)
		},
	}
	node.AddFlags(cmd.Flags())
	return cmd
}

// top renders the output of `troupe top`. Command counters are cumulative, so it keeps their previous values to compute
// rates.
type top struct {
	statusView
	previous   map[string]stats.Command
	previousAt time.Time
}

func (t *top) show(out io.Writer, st *control.ClusterStatus, now time.Time) error {
	nodes, err := fetchStats(t.node, now, "COMMANDS")
	if err != nil {
		return err
	}
	t.printHealth(out, st, nodes, now)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	showLoad(w, st, nodes)
	t.showCommands(w, nodes, now)
	if hot := health.HotKeys(nodes); len(hot) > 0 {
		fmt.Fprintln(w, "\nHOT KEY\tTIME SHARE\tCALLS/S")
		for _, k := range hot[:min(len(hot), topRows)] {
			fmt.Fprintf(w, "%s\t%.0f %%\t%.0f\n", terminal.Quote(k.Name), 100*k.Fraction, k.Calls)
		}
	}
	return w.Flush()
}

// showLoad writes a line for each node that responded, and a total.
func showLoad(w io.Writer, st *control.ClusterStatus, nodes []stats.NodeReport) {
	fmt.Fprintln(w, "\nNODE\tCOMMANDS/S\tP99\tMEMORY\tCPU\tCLIENTS\tON SHARDS/S")
	var total stats.Sample
	line := func(name string, sample *stats.Sample, processors int) {
		p99 := "-"
		if latency := sample.Latency.Quantile(0.99); latency > 0 {
			p99 = latency.Round(time.Microsecond).String()
		}
		fmt.Fprintf(w, "%s\t%.0f\t%s\t%s\t%.0f %%\t%.0f\t%.0f\n",
			name, sample.Values[stats.Commands], p99,
			cli.FormatBytes(float64(sample.Values[stats.Memory])),
			100*sample.Values[stats.CPU]/float32(max(processors, 1)),
			sample.Values[stats.Clients], sample.Values[stats.ShardCommands])
	}
	slices.SortFunc(nodes, func(a, b stats.NodeReport) int { return cmp.Compare(a.Number, b.Number) })
	processors := 0
	for i := range nodes {
		n := &nodes[i]
		if last := n.History.Last(); last != nil {
			line(nameOf(st, topology.MemberNumber(n.Number)), last, n.Processors)
			total.Add(last)
			processors += n.Processors
		}
	}
	if len(nodes) > 1 {
		line("all", &total, processors)
	}
}

// showCommands writes the commands that took the most time since the previous refresh.
func (t *top) showCommands(w io.Writer, nodes []stats.NodeReport, now time.Time) {
	total := map[string]stats.Command{}
	for i := range nodes {
		for _, c := range nodes[i].Commands {
			sum := total[c.Name]
			sum.Name = c.Name
			sum.Add(&c)
			total[c.Name] = sum
		}
	}
	seconds := now.Sub(t.previousAt).Seconds()
	before := t.previous
	t.previous, t.previousAt = total, now
	if before == nil {
		return
	}
	var list []stats.Command
	for name, c := range total {
		if prev := before[name]; c.Calls > prev.Calls {
			list = append(list,
				stats.Command{Name: name, Calls: c.Calls - prev.Calls, Nanos: c.Nanos - min(prev.Nanos, c.Nanos)})
		}
	}
	slices.SortFunc(list, func(a, b stats.Command) int {
		return cmp.Or(cmp.Compare(b.Nanos, a.Nanos), cmp.Compare(a.Name, b.Name))
	})
	fmt.Fprintln(w, "\nCOMMAND\tCALLS/S\tMEAN")
	for _, c := range list[:min(len(list), topRows)] {
		fmt.Fprintf(w, "%s\t%.0f\t%v\n", strings.ToUpper(c.Name), float64(c.Calls)/seconds,
			time.Duration(c.Nanos/c.Calls).Round(100*time.Nanosecond))
	}
}
