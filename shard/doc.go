// Package shard is one shard as an actor: a thin shell that feeds an engine.Engine
// from its mailbox. It also has the list of all commands that engines carry out.
//
// Memory keeps a node within maxmemory. The section "Memory accounting" of ARCHITECTURE.md defines what counts as data,
// what is overhead, and what eviction responds to.
package shard
