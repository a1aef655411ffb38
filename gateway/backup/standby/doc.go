// Package standby makes a cluster follow a backup archive and serve reads, until an operator promotes it. The section
// "The standby" in docs/internals/backup.md describes the design.
//
// The catalog records a standby as it does an import, so clients cannot write, keys neither expire nor are
// evicted, and reads get LOADING while the data is incomplete. The catalog's leader runs a job, which loads one restore
// point (load.go) and then applies each later one as a transaction (follow.go).
//
// Every shard stores a position, which names the point that its keys belong to. Each transaction of a job states the
// position that it expects and is refused otherwise (programs.go). Correctness therefore does not depend on there being
// only one job, and a node that promotes the cluster simply runs another (promote.go).
package standby
