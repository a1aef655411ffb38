// Package network is the interface through which a node listens, dials and resolves names. The binary uses the
// operating system's network, and the simulation in bench/sim gives each node a host on an in-memory network.
//
// The interface is not on the hot path. OS returns the standard library's sockets unwrapped, so an event loop can take
// over their file descriptors.
package network
