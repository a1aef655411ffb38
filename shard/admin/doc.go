// Package admin implements the internal commands that INFO, CONFIG RESETSTAT and DEBUG use to inspect a shard. The
// client-facing commands are implemented in the gateway.
package admin
