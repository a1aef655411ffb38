package clustercmd

import (
	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/gateway/admin/metrics"
)

// MetricsCommand returns `troupe metrics`, which does not connect to a node.
func MetricsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "metrics",
		Short: "Print a Grafana dashboard or Prometheus alerting rules",
		Long: "Each node serves /metrics on its console port, 9121 by default. Configure Prometheus to scrape all " +
			"nodes as one job.\nDashboards and rules for redis_exporter work unchanged. These commands add what is " +
			"specific to Troupe: shards, replicas and alerts.",
		Example: "  troupe metrics dashboard > troupe.json\n  troupe metrics rules > /etc/prometheus/troupe.yml",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	cmd.AddCommand(&cobra.Command{
		Use: "dashboard", Short: "Print a Grafana dashboard as JSON", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return metrics.Dashboard(c.OutOrStdout()) },
	}, &cobra.Command{
		Use: "rules", Short: "Print a Prometheus rule file", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return metrics.Rules(c.OutOrStdout()) },
	})
	return cmd
}
