package programs

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// multiKeyRead runs one read-only command on many keys, using one step per shard. Call add for each key, run one or
// more reads in a single round with runMultiKeyReads, and then call next to get the replies in key order.
type multiKeyRead struct {
	cmd       *command.Info
	args      [][]byte // the command's arguments, with nil in place of the key
	parts     []shardRead
	keyShards []uint16 // the shard of each key
	nextKey   int      // index in keyShards of the key that next returns
}

// shardRead holds the keys of a multiKeyRead that belong to one shard.
type shardRead struct {
	keys    argbuf.Packed
	replies []shardReply
}

// shardReply records the offset of a shard's reply and the number of keys that it covers.
type shardReply struct{ offset, keys int }

// newMultiKeyRead returns an empty read sized for n keys of about size bytes each. args are the arguments after the
// key.
func newMultiKeyRead(t *saga.Tx, name string, n, size int, args ...[]byte) *multiKeyRead {
	r := &multiKeyRead{
		cmd: t.Find(name), args: append([][]byte{nil, nil}, args...),
		parts: make([]shardRead, t.Shards()), keyShards: make([]uint16, 0, n),
	}
	if share := n * (size + 1) / len(r.parts); share > 0 {
		capacity := share + share/4 // some shards get more than the average
		for i, all := 0, make([]byte, capacity*len(r.parts)); i < len(r.parts); i++ {
			r.parts[i].keys = all[i*capacity : i*capacity : (i+1)*capacity]
		}
	}
	return r
}

// add adds the key formed by concatenating parts. It builds the key in scratch and returns that buffer for reuse.
func (r *multiKeyRead) add(t *saga.Tx, scratch []byte, parts ...[]byte) []byte {
	scratch = scratch[:0]
	for _, part := range parts {
		scratch = append(scratch, part...)
	}
	shard := slot.ShardIn(t.Slots(), scratch)
	p := &r.parts[shard]
	p.keys = p.keys.Add(scratch)
	r.keyShards = append(r.keyShards, uint16(shard))
	return scratch
}

// runMultiKeyReads runs the reads and appends their replies to w. If a shard's reply would grow too large, the shard
// returns only some of its keys and is queried again for the rest.
func runMultiKeyReads(t *saga.Tx, w *reply.Writer, reads ...*multiKeyRead) {
	for {
		var steps []saga.Step
		var stepParts []*shardRead
		for _, r := range reads {
			for i := range r.parts {
				if p := &r.parts[i]; len(p.keys) > 0 {
					steps = append(steps, saga.Step{Cmd: r.cmd, Args: r.args, Key: 1, Shard: i, Each: p.keys})
					stepParts = append(stepParts, p)
				}
			}
		}
		if len(steps) == 0 {
			return
		}
		t.DoIn(w, steps)
		for i, p := range stepParts {
			n := engine.EachCount(steps[i].Reply)
			p.replies = append(p.replies, shardReply{steps[i].Offset() + engine.EachHeaderSize, n})
			for ; n > 0; n-- {
				_, p.keys = p.keys.Next()
			}
		}
	}
}

// next returns the offset in w of the next key's reply, which consists of valuesPerKey bulk strings or nulls.
func (r *multiKeyRead) next(w *reply.Writer, valuesPerKey int) (at int) {
	p := &r.parts[r.keyShards[r.nextKey]]
	r.nextKey++
	for p.replies[0].keys == 0 {
		p.replies = p.replies[1:]
	}
	cur := &p.replies[0]
	cur.keys--
	at = cur.offset
	for ; valuesPerKey > 0; valuesPerKey-- {
		_, size := reply.Bulk(w.Buf[cur.offset:])
		cur.offset += size
	}
	return at
}

// bulkAt returns the contents and the encoded form of the bulk string at the given offset in w.
func bulkAt(w *reply.Writer, at int) (text, encoded []byte) {
	text, size := reply.Bulk(w.Buf[at:])
	return text, w.Buf[at : at+size]
}
