// Package health evaluates the state of a cluster and explains, in plain sentences, what is wrong and what to do about
// it. The console, the command line and alerts all show these findings and have no health logic of their own.
//
// Evaluate runs the checks on a Cluster and returns a list of Findings. A Journal derives events, such as failovers,
// from changes in the topology.
package health
