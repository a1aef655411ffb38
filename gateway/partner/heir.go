package partner

import (
	"encoding/json"
	"errors"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/partner/takeover"
	"github.com/troupedb/troupe/shard/replay"
	"github.com/troupedb/troupe/shard/standby"
)

// This file gives package takeover its copies and links. A takeover.Share is rare, so it travels as JSON. An empty answer is a refusal.

const (
	// maxTail is how many bytes of the end of a log a copy keeps for others, where there are others.
	maxTail = 16 << 20
	// shareFor is how long an heir waits for the holders.
	reconcileTimeout = time.Second
)

var errApart = errors.New("its copy of a node that this one takes over from cannot be made the same as this one's")

// heir takes over from other processes.
type promoter struct{ *Partners }

// Take ends the copy of a process's log, and returns what it has come to. It is nil if there is none.
func (p *Partners) Take(of directory.IncarnationID) (all *replay.State, err error) {
	p.swap.Lock()
	defer p.swap.Unlock()
	d, h := p.o.Topology.Load(), promoter{p}
	c := h.replicaOf(of)
	if c == nil || !c.Freeze() {
		return h.load(d, of)
	}
	return takeover.Take(d, of, c, h.replicaOf, h.holders())
}

// load is Take for a copy that an earlier process of this node has left on the disk.
func (h promoter) load(d *directory.Topology, of directory.IncarnationID) (*replay.State, error) {
	epochs := takeover.Shards(d, of, 0)
	at := slices.IndexFunc(d.PreviousIncarnations, func(f directory.PreviousIncarnation) bool { return f.IncarnationID == of })
	if len(epochs) == 0 || at < 0 || !slices.Contains(Stored(h.o.Disk.Dir), of) {
		return nil, nil
	}
	h.holders().EndHolders(d, of)
	h.o.Logger.Warn("this node takes shards over from a copy on its disk, and serves nothing until it has read that", "shards", len(epochs))
	f, l, err := loadFiles(replicaDir(h.o.Disk.Dir, of), d.PreviousIncarnations[at].TruncateAt)
	if err != nil {
		return nil, err
	}
	h.note(f.closePromoted(l.Position()))
	return l.Finish(nil, false).Finish()
}

func (h promoter) note(err error) {
	if err != nil {
		h.o.Logger.Warn("a copy that is taken over is not on the disk until its shards have checkpoints", "error", err)
	}
}

// copy is takeover.Copies.
func (h promoter) replicaOf(of directory.IncarnationID) takeover.Replica {
	if c := h.copyOf(of); c != nil {
		return estate{c}
	}
	return nil
}

// holders returns the links to all partners, of which some may be holders.
func (h promoter) holders() takeover.Links {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := takeover.Links{}
	for at, one := range h.theirs {
		if l := one.link.Load(); l != nil {
			all[at.IncarnationID] = holder{h.Partners, l}
		}
	}
	return all
}

// answer is a holder's part. c is its copy of the heir, whose goroutine calls it.
func (h promoter) answer(c *localReplica, kind byte, question []byte) []byte {
	var s takeover.Share
	if json.Unmarshal(question, &s) != nil || s.Of == c.of.IncarnationID {
		return nil
	}
	response, ok := takeover.Answer(c.standby, h.replicaOf(s.Of), &s, kind == frameInherit)
	if !ok {
		return nil
	}
	b, _ := json.Marshal(response) // numbers and bytes never fail
	return b
}

// holder is a link as a takeover.Link.
type holder struct {
	p *Partners
	l *link
}

// Ask implements takeover.Link.
func (h holder) Request(s *takeover.Share, inherit bool) (response takeover.Share, ok bool) {
	defer time.AfterFunc(reconcileTimeout, func() { h.l.fail(errSilent) }).Stop()
	kind := byte(frameTail)
	if inherit {
		kind = frameInherit
	}
	b, _ := json.Marshal(s) // numbers and bytes never fail
	b, err := h.l.request(h.p.ctx, append([]byte{kind}, b...)...)
	ok = err == nil && json.Unmarshal(b, &response) == nil
	return response, ok
}

// End implements takeover.Link.
func (h holder) End() { h.l.fail(errApart) }

// estate is the copy of a dead process's log, as a takeover.Copy and a takeover.Log.
type estate struct{ c *localReplica }

// Freeze implements takeover.Copy.
func (e estate) Freeze() bool { return e.c.freeze() }

// With implements takeover.Copy.
func (e estate) With(f func(takeover.Log)) { e.c.with(func() { f(e) }) }

// End implements takeover.Copy.
func (e estate) End() (*replay.State, error) {
	c, h := e.c, promoter{e.c.p}
	h.mu.Lock()
	delete(h.ours, c.of.IncarnationID)
	h.mu.Unlock()
	if !c.stop() {
		return nil, errClosed
	}
	h.note(c.disk.files.closePromoted(c.position))
	return c.standby.Finish()
}

// Standby implements takeover.Log.
func (e estate) Standby() *standby.Standby { return e.c.standby }

// Position implements takeover.Log.
func (e estate) Position() uint64 { return e.c.position }

// After implements takeover.Log.
func (e estate) After(position uint64) []byte { return e.c.tail.after(position) }

// Append implements takeover.Log.
func (e estate) Append(records []byte) {
	c := e.c
	end := c.position + uint64(len(records))
	frame := append(standby.AppendRecordsHeader(nil, end), records...)
	keeper{c.p}.add(c, frame)
	c.tail.add(records, end, maxTail)
	c.position = end
	_ = c.standby.Apply(frame) // the standby keeps the error for who takes it
}
