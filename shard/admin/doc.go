// Package admin implements the internal commands with which INFO, CONFIG RESETSTAT and DEBUG inspect a shard. The
// client-facing commands are implemented in the gateway.
package admin
