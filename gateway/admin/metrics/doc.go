// Package metrics exports one node's metrics to Prometheus, under the names that redis_exporter uses. Values that INFO
// also reports are taken from INFO, so the two cannot disagree. Each node exports only its local values, and Prometheus
// aggregates them across the cluster.
package metrics
