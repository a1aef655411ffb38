// Package admin implements the internal commands that INFO, DEBUG and the cluster's status use to inspect a shard. The
// client-facing commands are implemented in the gateway.
package admin
