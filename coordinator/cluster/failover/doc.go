// Package failover implements the catalog leader's side of a failover: it seals the log of a failed primary on the
// log's in-sync replicas, and chooses the position at which the log is cut. docs/internals/replication.md describes
// the whole protocol.
//
// A replica that receives Seal(log, version) stops acknowledging the log until its version changes (invariant I4), and
// reports how much of it is stored and committed. The primary commits nothing without all of its in-sync replicas, so a
// single report stops the commit position. The lowest stored position, called the cut, is then at or above every
// acknowledged write, and every reporter holds the log up to it (invariant I1). Both statements hold only while the
// version is unchanged, so the catalog entry that uses the reports names the version.
//
// Leader is a pure state machine. Its inputs are method calls, and each returns the actions that package cluster must
// carry out. It keeps nothing that matters after a change of leader, because the next leader simply seals again.
package failover
