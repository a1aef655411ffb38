package main

import (
	"github.com/spf13/cobra"
	"github.com/troupedb/troupe/gateway/admin/metrics"
)

// metricsCommand is `troupe metrics`. It asks no node.
func metricsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "metrics",
		Short: "Write a dashboard for Grafana, or alerting rules for Prometheus",
		Long: "Each node answers /metrics at the port of its page, 9121 by default: let Prometheus scrape all of them as one job.\n" +
			"Dashboards and rules for redis_exporter work as they are. These add what only Troupe has: shards, copies, its own alerts.",
		Example: "  troupe metrics dashboard > troupe.json\n  troupe metrics rules > /etc/prometheus/troupe.yml",
		Args:    cobra.NoArgs,
		RunE:    func(c *cobra.Command, _ []string) error { return c.Help() },
	}
	cmd.AddCommand(&cobra.Command{
		Use: "dashboard", Short: "Write a dashboard that Grafana imports, as JSON", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return metrics.Dashboard(c.OutOrStdout()) },
	}, &cobra.Command{
		Use: "rules", Short: "Write a file for rule_files of Prometheus", Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return metrics.Rules(c.OutOrStdout()) },
	})
	return cmd
}
