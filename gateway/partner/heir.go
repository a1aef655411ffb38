package partner

import (
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/shard/replay"
	"github.com/troupedb/troupe/shard/standby"
)

// With three copies or more, some partners of an heir have the dead process's log too: the holders. Each has got another part of
// its end, which nobody was told of. Before the heir opens the shards all take the longest of these logs, and the holders make what
// has come of it a part of their copies of the heir. So nothing is copied, and the heir may die at any moment.
//
// Where that fails the heir ends the link. Then it acknowledges nothing until the catalog has dropped the holder.

const (
	// maxTail is how many bytes of the end of a log a copy keeps for others, where there are others.
	maxTail = 16 << 20
	// shareFor is how long an heir waits for the holders.
	shareFor = time.Second
)

var errApart = errors.New("its copy of a node that this one takes over from cannot be made the same as this one's")

// share is a frameTail or a frameInherit, or the answer to one. It is rare, so it is JSON. An empty answer is a refusal.
type share struct {
	Of       directory.Process
	Epochs   map[int]uint64 // the shards that are taken over, with their new epochs
	Position uint64         // how far the sender has the log
	Records  []byte         // the last ones, which the other side lacks
}

// heir takes over from other processes.
type heir struct{ *Partners }

// Take ends the copy of a process's log, and returns what it has come to. It is nil if there is none.
func (p *Partners) Take(of directory.Process) (all *replay.State, err error) {
	p.swap.Lock()
	defer p.swap.Unlock()
	d, h, c := p.o.Where.Load(), heir{p}, p.copyOf(of)
	epochs := taken(d, of, 0)
	if c == nil || !c.freeze() {
		return h.load(d, of, epochs)
	}
	var missing map[int]uint64
	c.with(func() { missing = c.lacks(epochs) })
	holders := h.holders(d, of)
	if len(missing) == 0 {
		h.share(c, holders)
		return h.end(c)
	}
	for l := range holders { // the order has no effect
		l.fail(errApart)
	}
	for _, f := range slices.Backward(d.Former) { // it has died before it shared what it took over itself
		if before := p.copyOf(f.Process); f.Log == of && f.Process != of && before != nil {
			c.with(func() { err = errors.Join(err, h.inherit(c, before, c.lacks(epochs))) })
		}
	}
	all, failed := h.end(c)
	return all, errors.Join(err, failed)
}

// taken returns the shards that this node takes over from a process, with their epochs: those of a holder, or all, if that is 0.
func taken(d *directory.Directory, of, holder directory.Process) map[int]uint64 {
	epochs := map[int]uint64{}
	for i, a := range d.Assignments {
		if a.Owner == d.Self && a.Taken == of && !a.HandedOver() && (holder == 0 || a.In(holder)) {
			epochs[i] = a.Epoch
		}
	}
	return epochs
}

// load is Take for a copy that an earlier process of this node has left on the disk.
func (h heir) load(d *directory.Directory, of directory.Process, epochs map[int]uint64) (*replay.State, error) {
	at := slices.IndexFunc(d.Former, func(f directory.Former) bool { return f.Process == of })
	if len(epochs) == 0 || at < 0 || !slices.Contains(Stored(h.o.Disk.Dir), of) {
		return nil, nil
	}
	for l := range h.holders(d, of) { // the order has no effect
		l.fail(errApart)
	}
	h.o.Logger.Warn("this node takes shards over from a copy on its disk, and serves nothing until it has read that", "shards", len(epochs))
	f, l, err := loadFiles(folder(h.o.Disk.Dir, of), d.Former[at].Rewind)
	if err != nil {
		return nil, err
	}
	h.note(f.closeTaken(l.Position()))
	return l.End(nil, false).Take()
}

// end ends a copy that this node takes over, and returns what it has come to.
func (h heir) end(c *copied) (*replay.State, error) {
	h.mu.Lock()
	delete(h.ours, c.of.Process)
	h.mu.Unlock()
	if !c.stop() {
		return nil, errClosed
	}
	h.note(c.disk.files.closeTaken(c.position))
	return c.standby.Take()
}

func (h heir) note(err error) {
	if err != nil {
		h.o.Logger.Warn("a copy that is taken over is not on the disk until its shards have checkpoints", "error", err)
	}
}

// holders returns the links to the holders of what this node takes over from a process, and what each is to be told.
func (h heir) holders(d *directory.Directory, of directory.Process) map[*link]*share {
	h.mu.Lock()
	defer h.mu.Unlock()
	all := map[*link]*share{}
	for at, one := range h.theirs {
		if epochs, l := taken(d, of, at.Process), one.link.Load(); len(epochs) > 0 && l != nil {
			all[l] = &share{Of: of, Epochs: epochs}
		}
	}
	return all
}

// share makes c and the holders' copies the same.
func (h heir) share(c *copied, holders map[*link]*share) {
	has := map[*link]uint64{}
	for l, s := range holders { // the order has no effect
		c.with(func() { s.Position = c.position })
		if theirs, ok := h.ask(l, frameTail, s); ok {
			has[l] = theirs.Position
			c.with(func() { c.extend(&theirs) })
		}
	}
	for l, position := range has {
		s := holders[l]
		c.with(func() { s.Position, s.Records = c.position, c.tail.after(position) })
		h.ask(l, frameInherit, s)
	}
}

// ask asks a holder, and ends its link unless it agrees.
func (h heir) ask(l *link, kind byte, s *share) (answer share, ok bool) {
	defer time.AfterFunc(shareFor, func() { l.fail(errSilent) }).Stop()
	b, _ := json.Marshal(s) // numbers and bytes never fail
	b, err := l.ask(h.ctx, append([]byte{kind}, b...)...)
	if ok = err == nil && json.Unmarshal(b, &answer) == nil; !ok {
		l.fail(errApart)
	}
	return answer, ok
}

// answer is a holder's part. c is its copy of the heir, whose goroutine calls it.
func (h heir) answer(c *copied, kind byte, question []byte) []byte {
	var s, answer share
	err := json.Unmarshal(question, &s)
	dead, ok := h.copyOf(s.Of), false
	if err != nil || dead == nil || dead == c || !dead.freeze() {
		return nil
	}
	dead.with(func() {
		if ok = len(dead.lacks(s.Epochs)) == 0; ok {
			dead.extend(&s)
			answer = share{Position: dead.position, Records: dead.tail.after(s.Position)}
		}
	})
	if ok && kind == frameInherit {
		ok = answer.Position == s.Position && h.inherit(c, dead, s.Epochs) == nil
	}
	if !ok {
		return nil
	}
	b, _ := json.Marshal(answer) // numbers and bytes never fail
	return b
}

// inherit makes these shards of a dead process's copy, and its sagas, a part of c. It does nothing if it has none of them. The caller
// may use c's standby.
func (h heir) inherit(c, dead *copied, epochs map[int]uint64) error {
	useful := false
	dead.with(func() { useful = len(dead.lacks(epochs)) < len(epochs) })
	if !useful {
		return nil
	}
	all, err := h.end(dead)
	if err == nil {
		c.standby.Inherit(all, uint64(dead.of.Process), epochs)
	}
	return err
}

// lacks returns those of the shards that the copy does not have.
func (h *holding) lacks(epochs map[int]uint64) map[int]uint64 {
	has, arriving, rest := h.standby.Has(), h.standby.Arriving(), maps.Clone(epochs)
	maps.DeleteFunc(rest, func(n int, _ uint64) bool { return has[n] != 0 || slices.Contains(arriving, n) })
	return rest
}

// extend carries out the records of another copy of the log, if they begin where this one ends. Call it in with.
func (c *copied) extend(s *share) {
	if len(s.Records) == 0 || s.Position-uint64(len(s.Records)) != c.position {
		return
	}
	frame := append(standby.RecordsHead(nil, s.Position), s.Records...)
	keeper{c.p}.add(c, frame)
	c.tail.add(s.Records, s.Position, maxTail)
	c.position = s.Position
	_ = c.standby.Frame(frame) // the standby keeps the error for who takes it
}
