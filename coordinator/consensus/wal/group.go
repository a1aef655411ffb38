package wal

import (
	"encoding/binary"
	"fmt"
	"maps"
	"slices"
)

// group is a Raft group's state, without its entry and snapshot data. Writing an update and replaying it both go
// through apply, so they change the state in the same way.
type group struct {
	hard        HardState
	snap        Snapshot // without Data
	first, last uint64   // the range of entries in the log; first is last+1 if there are none
	spans       []span
}

// span is a range of a group's entries that is stored in one segment.
type span struct{ seq, first, last uint64 }

func newGroup() *group { return &group{first: 1} }

// check returns an error unless u is a valid continuation of the group's log.
func (g *group) check(u *Update) error {
	first, last := g.first, g.last
	if u.Snapshot != nil && u.Reset {
		first, last = u.Snapshot.Index+1, u.Snapshot.Index
	} else if u.Reset {
		return fmt.Errorf("%w: reset without a snapshot", ErrGap)
	}
	for i, e := range u.Entries {
		switch {
		case len(e.Data) > MaxEntry:
			return fmt.Errorf("%w: entry of %d bytes", ErrTooLarge, len(e.Data))
		case i > 0 && e.Index != u.Entries[i-1].Index+1:
			return fmt.Errorf("%w: entry %d follows entry %d", ErrGap, e.Index, u.Entries[i-1].Index)
		case i == 0 && (e.Index < first || e.Index > last+1):
			return fmt.Errorf("%w: update starts at index %d, but the log holds %d to %d", ErrGap, e.Index, first, last)
		}
	}
	if n := len(u.Entries); n > 0 {
		last = u.Entries[n-1].Index
	}
	if u.First > last+1 {
		return fmt.Errorf("%w: first retained index %d is beyond the last index %d", ErrGap, u.First, last)
	}
	if s := u.Snapshot; s != nil && s.Index <= g.snap.Index {
		return fmt.Errorf("%w: snapshot at index %d follows one at %d", ErrGap, s.Index, g.snap.Index)
	}
	if s := u.Snapshot; s != nil && (len(s.Data) > MaxSnapshot || len(s.Conf) > MaxConf) {
		return fmt.Errorf("%w: snapshot of %d bytes with a configuration of %d bytes",
			ErrTooLarge, len(s.Data), len(s.Conf))
	}
	return nil
}

// apply applies an update that is stored in segment seq.
func (g *group) apply(u *Update, seq uint64) {
	if u.Snapshot != nil {
		g.snap = Snapshot{Index: u.Snapshot.Index, Term: u.Snapshot.Term, Conf: u.Snapshot.Conf}
		if u.Reset {
			g.spans = nil
			g.first, g.last = g.snap.Index+1, g.snap.Index
		}
	}
	if n := len(u.Entries); n > 0 {
		g.add(span{seq, u.Entries[0].Index, u.Entries[n-1].Index})
	}
	if u.First > g.first {
		g.trimBefore(u.First)
	}
	if u.HardState != (HardState{}) {
		g.hard = u.HardState
	}
}

// add appends a span, replacing any existing entries from its first index onward.
func (g *group) add(s span) {
	for n := len(g.spans); n > 0 && g.spans[n-1].last >= s.first; n-- {
		if g.spans[n-1].first < s.first {
			g.spans[n-1].last = s.first - 1
			break
		}
		g.spans = g.spans[:n-1]
	}
	if n := len(g.spans); n > 0 && g.spans[n-1].seq == s.seq {
		g.spans[n-1].last = s.last
	} else {
		g.spans = append(g.spans, s)
	}
	g.last = s.last
}

// trimBefore discards the entries before index first.
func (g *group) trimBefore(first uint64) {
	for len(g.spans) > 0 && g.spans[0].last < first {
		g.spans = slices.Delete(g.spans, 0, 1)
	}
	if len(g.spans) > 0 && g.spans[0].first < first {
		g.spans[0].first = first
	}
	g.first = first
}

// appendHeader appends a segment header, which holds the state of every group in order of ID.
func appendHeader(dst []byte, groups map[uint64]*group) []byte {
	dst = append(dst, version...)
	dst = binary.AppendUvarint(dst, uint64(len(groups)))
	for _, id := range slices.Sorted(maps.Keys(groups)) {
		g := groups[id]
		dst = binary.AppendUvarint(dst, id)
		dst = appendHardState(dst, g.hard)
		dst = appendMeta(dst, &g.snap)
		dst = binary.AppendUvarint(dst, g.first)
		dst = binary.AppendUvarint(dst, g.last)
		dst = binary.AppendUvarint(dst, uint64(len(g.spans)))
		for _, s := range g.spans {
			dst = binary.AppendUvarint(dst, s.seq)
			dst = binary.AppendUvarint(dst, s.first)
			dst = binary.AppendUvarint(dst, s.last)
		}
	}
	return dst
}

func (d *decoder) header() map[uint64]*group {
	if len(d.b) < len(version) || string(d.b[:len(version)]) != version {
		d.bad = true
		return nil
	}
	d.b = d.b[len(version):]
	groups := map[uint64]*group{}
	for range d.count() {
		id := d.uvarint()
		g := &group{hard: d.hardState(), snap: d.meta(), first: d.uvarint(), last: d.uvarint()}
		for range d.count() {
			g.spans = append(g.spans, span{d.uvarint(), d.uvarint(), d.uvarint()})
		}
		groups[id] = g
	}
	return groups
}
