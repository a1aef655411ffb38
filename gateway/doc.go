// Package gateway is where clients enter a node. It opens the listening sockets (Listen), hands their connections to
// the event loops, and runs the node's periodic work (Maintenance). Its subpackages implement the Redis protocol and
// the commands that concern a connection or a node rather than a key.
package gateway
