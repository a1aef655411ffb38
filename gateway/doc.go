// Package gateway accepts and serves a node's client connections. Listen opens the sockets, and Start spawns one
// gateway actor per event loop. Each actor runs its loop and owns the client sessions on it, and a Supervisor restarts
// it if the loop fails. Node-wide periodic work runs in a separate actor; see Maintenance.
//
// The subpackages implement the Redis protocol and the connection-level and node-level commands.
package gateway
