// Package dump reads and writes Redis's snapshot file, dump.rdb. Package snapshot decides what goes into the file. Read
// loads the file on the node that bootstraps a cluster.
//
// A file is never overwritten if it holds data that the cluster has not loaded. See File and Lineage.
package dump
