// Package primary holds the state machine with which a primary manages one of its replicas. The machine decides when
// commits wait for the replica, which shards are sent to it, when the catalog is asked to add or drop it, and when
// shards are switched over to it.
//
// A Machine performs no I/O and has no clock. Package replication feeds it events and carries out its actions. Sending
// records and reading acknowledgements do not pass through the machine. See docs/internals/replication.md.
package primary
