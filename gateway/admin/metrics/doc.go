// Package metrics tells Prometheus of one node, under the names of redis_exporter. All figures are those of INFO, so they
// cannot differ from it. A node tells of its own part only: Prometheus adds up.
package metrics
