// Package marks finds one moment in the logs of all nodes, once a second, to which a cluster goes back after a loss of power.
//
// The catalog's leader makes a mark in three steps. It asks all nodes whether they are ready, and whether anything has changed.
// Then each node notes the position of its log, and holds back all output that depends on a later one. When all have done so they let
// go, and make their logs durable, and the copies that they have of others'. So nothing before the mark at one node follows from
// something after it at another, neither by a saga nor by a client. An entry of the catalog makes the mark count.
//
// Whoever is about to remove what a node needs to go back, such as the log before a checkpoint, calls Node.Outlast first.
package recovery
