// Package dump reads and writes Redis's snapshot file, dump.rdb. Package snapshot decides what goes into the file, and
// Read loads it on the node that bootstraps a cluster.
//
// A file with data that the cluster has not loaded is never overwritten. See File and Lineage.
package dump
