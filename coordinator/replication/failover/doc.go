// Package takeover is what an heir and its holders do with their copies of a dead process's log. It has no goroutine, clock or socket:
// package partner runs it over links, and the simulator over its own.
//
// With three copies or more, some partners of an heir have the dead process's log too: the holders. Each has got another part of
// its end, which nobody was told of. Before the heir opens the shards all take the longest of these logs, and the holders make what
// has come of it a part of their copies of the heir. So nothing is copied, and the heir may die at any moment.
//
// Where that fails the heir ends the link. Then it acknowledges nothing until the catalog has dropped the holder.
package failover
