// Package gateway accepts and serves a node's client connections. Listen opens the sockets, and Start spawns one
// gateway actor per event loop. Each actor owns the client sessions on its loop, and a Supervisor restarts it if the
// loop fails. Node-wide periodic work runs in a separate actor; see Maintenance.
//
// The subpackages implement the Redis protocol and the connection-level and node-level commands.
package gateway
