package shard

import "sync/atomic"

// List holds the handles of a node's shards, indexed by shard number. It grows when a shard splits, and never shrinks.
// It is safe for concurrent use, except that calls of Append must not overlap.
type List struct{ handles atomic.Pointer[[]*Handle] }

// NewList returns a list of the given handles.
func NewList(handles ...*Handle) *List {
	l := &List{}
	l.handles.Store(&handles)
	return l
}

// All returns the current handles. The caller must not modify the result.
func (l *List) All() []*Handle { return *l.handles.Load() }

// Get returns the handle of a shard, which must be in the list.
func (l *List) Get(index int) *Handle { return l.All()[index] }

// Append adds the handle of the next shard.
func (l *List) Append(h *Handle) { l.handles.Store(new(append(l.All(), h))) }
