// Package nodetest applies random changes to the shards of a node, for tests of the node's log.
package nodetest
