// Package archiver runs a node's part in continuous backup. docs/internals/backup.md describes the whole mechanism.
//
// Every node has a Service. It responds to the leader's requests, uploads the changes of the node's shards from their
// backlogs, and writes their base backups. On the catalog's leader, its actor also drives a
// rounds.Leader. No event loop waits for the store. The only command that does is a flush, which waits briefly for its
// restore point.
package archiver
