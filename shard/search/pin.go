package search

import (
	"container/list"
	"sync/atomic"

	"github.com/troupedb/troupe/shard/txn"
)

// pin makes a node keep the entries and values that later versions replace, until it is released or revoked.
type pin struct {
	version txn.Version
	revoked atomic.Bool
	element *list.Element // in Node.pins
}

// pin pins the current version, and returns the summary that applies until the pin is revoked.
func (n *Node) pin() (*pin, *summary) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.ticksOfSaving.Store(savingTicks)
	p := &pin{version: n.Versions.Load()}
	p.element = n.pins.PushBack(p)
	return p, n.summarizeLocked()
}

func (n *Node) unpin(p *pin) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.pins.Remove(p.element) // This does nothing if the pin has been revoked.
}

// revokePins makes all running searches start again. It must precede any change that versions cannot hide from them.
func (n *Node) revokePins() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.revokePinsLocked()
}

func (n *Node) revokePinsLocked() {
	for n.pins.Len() > 0 {
		n.pins.Remove(n.pins.Front()).(*pin).revoked.Store(true)
	}
}

// horizon returns the earliest version at which any present or future search can read.
func (n *Node) horizon() txn.Version {
	n.mu.Lock()
	defer n.mu.Unlock()
	if oldest := n.pins.Front(); oldest != nil {
		return oldest.Value.(*pin).version
	}
	return n.Versions.Load()
}

// registration is a node's record of an open writer. Node.mu guards it.
type registration struct {
	number  uint64        // the value of Node.opened that includes the writer
	element *list.Element // in Node.writers, or nil if the writer is not open
	inDoubt bool
	changed chan struct{} // nil unless a search is waiting
}

func (r *registration) wakeSearches() {
	if r.changed != nil {
		close(r.changed)
		r.changed = nil
	}
}

func (n *Node) openWriter(r *registration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.opened++
	r.number, r.element, r.inDoubt = n.opened, n.writers.PushBack(r), false
}

func (n *Node) closeWriter(r *registration) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.writers.Remove(r.element)
	r.element = nil
	r.wakeSearches()
}

func (n *Node) setInDoubt(r *registration, inDoubt bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	r.inDoubt = inDoubt
	r.wakeSearches()
}

// closeVersion ensures that no writer that opens from now on commits at or before version. It returns the number of the
// last writer that still can.
func (n *Node) closeVersion(version txn.Version) (lastWriter uint64) {
	n.Versions.Raise(version.Next())
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.opened
}

// watchWriters returns nil if all writers up to the given number have closed. Otherwise it returns a channel that is
// closed when that may have changed. The only error is ErrInDoubt.
func (n *Node) watchWriters(last uint64) (<-chan struct{}, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.writers.Len() == 0 {
		return nil, nil
	}
	oldest := n.writers.Front().Value.(*registration)
	switch {
	case oldest.number > last:
		return nil, nil
	case oldest.inDoubt:
		return nil, ErrInDoubt
	case oldest.changed == nil:
		oldest.changed = make(chan struct{})
	}
	return oldest.changed, nil
}
