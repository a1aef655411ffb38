// Package dump reads and writes Redis's snapshot file, dump.rdb. Package snapshot decides what goes into the file. Read
// loads it for the node that bootstraps a cluster.
//
// A file with data that the cluster has not loaded is never replaced: see File and Lineage.
package dump
