package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/words"
)

// batch runs one command, which only reads, on many keys, with one step a shard. add adds the keys, readBatches runs several
// batches in one round, and next returns the replies in the order of the keys.
type batch struct {
	cmd   *command.Info
	args  [][]byte // its words, with nil for the key
	parts []batchPart
	where []uint16 // the shard of each key
	at    int      // index in where, for next
}

// batchPart has the keys on one shard.
type batchPart struct {
	keys words.Packed
	done []batchReply
}

// batchReply is the position of the reply for a number of keys.
type batchReply struct{ at, keys int }

// newBatch returns an empty batch for n keys of about size bytes each. args are the arguments after the key.
func newBatch(t *saga.Tx, name string, n, size int, args ...[]byte) *batch {
	b := &batch{
		cmd: t.Find(name), args: append([][]byte{nil, nil}, args...),
		parts: make([]batchPart, t.Shards()), where: make([]uint16, 0, n),
	}
	if share := n * (size + 1) / len(b.parts); share > 0 {
		room := share + share/4 // as some shards have more than their share
		for i, all := 0, make([]byte, room*len(b.parts)); i < len(b.parts); i++ {
			b.parts[i].keys = all[i*room : i*room : (i+1)*room]
		}
	}
	return b
}

// add adds the key that the parts form together. scratch is memory for it, which add returns for the next call.
func (b *batch) add(t *saga.Tx, scratch []byte, parts ...[]byte) []byte {
	scratch = scratch[:0]
	for _, part := range parts {
		scratch = append(scratch, part...)
	}
	shard := t.Env().Slots.Shard(slot.Of(scratch))
	p := &b.parts[shard]
	p.keys = p.keys.Add(scratch)
	b.where = append(b.where, uint16(shard))
	return scratch
}

// readBatches runs batches, and appends their replies to w. It asks a shard again if that has replied for some of its
// keys only, as the reply would have become too large.
func readBatches(t *saga.Tx, w *reply.Writer, batches ...*batch) {
	for {
		var steps []saga.Step
		var of []*batchPart
		for _, b := range batches {
			for i := range b.parts {
				if p := &b.parts[i]; len(p.keys) > 0 {
					steps = append(steps, saga.Step{Cmd: b.cmd, Args: b.args, Key: 1, Shard: i, Each: p.keys})
					of = append(of, p)
				}
			}
		}
		if len(steps) == 0 {
			return
		}
		t.DoIn(w, steps)
		for i, p := range of {
			n := engine.EachCount(steps[i].Reply)
			p.done = append(p.done, batchReply{steps[i].Offset() + engine.EachHeaderSize, n})
			for ; n > 0; n-- {
				_, p.keys = p.keys.Next()
			}
		}
	}
}

// next returns the position in w of the next key's reply, which has each bulk strings or nulls.
func (b *batch) next(w *reply.Writer, each int) (at int) {
	p := &b.parts[b.where[b.at]]
	b.at++
	for p.done[0].keys == 0 {
		p.done = p.done[1:]
	}
	d := &p.done[0]
	d.keys--
	at = d.at
	for ; each > 0; each-- {
		_, size := reply.Bulk(w.Buf[d.at:])
		d.at += size
	}
	return at
}

// bulkAt returns the text of the bulk string at a position of w, and its encoded form.
func bulkAt(w *reply.Writer, at int) (text, encoded []byte) {
	text, size := reply.Bulk(w.Buf[at:])
	return text, w.Buf[at : at+size]
}
