// Package commands implements the commands that operate on a connection, a node or the cluster instead of on keys, such
// as PING, HELLO, AUTH, ACL, CLIENT, CLUSTER, CONFIG, INFO, SCRIPT, FUNCTION and DEBUG.
//
// Each command has a spec and a handler, which Commands pairs up. A command that concerns the whole cluster does its
// own node's part and queries the other nodes for theirs, where its ForPeer handler runs. Commands that read shards do
// so through the saga programs in Programs.
package commands
