// Package gateway is where clients enter a node. Listen opens the sockets, and Start spawns the gateway actors: one per
// event loop, each owning the client sessions on its loop, under a Supervisor that restarts a loop that fails. Periodic
// work that concerns the whole node runs in a separate actor; see Maintenance.
//
// The subpackages implement the Redis protocol, and the commands that concern a connection or a node rather than a key.
package gateway
