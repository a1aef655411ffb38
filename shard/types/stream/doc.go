// Package stream holds streams and their commands.
//
// A Stream has its entries in nodes, which are records of the arena, and its consumer groups. It has no small
// form. For copies and records it is a sequence of named parts: its state, each entry, each group, consumer and
// pending entry (parts.go). Every change of one of them is a method of Stream, which reports it first.
//
// XREAD and XREADGROUP are programs of the coordinator; the steps that they take are in step.go.
package stream
