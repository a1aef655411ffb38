package feed

import (
	"bytes"
	"cmp"
	"errors"
	"slices"

	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

var errSomeShards = errors.New("databases were emptied on some shards only")

// writer writes transactions as a redis-server does for its replicas.
type writer struct {
	shards int
	db     int // that the stream has selected, -1: none
	stream []byte
	err    error
}

func (w *writer) transaction(list []command) {
	if list = mergeCommands(w.sortCommands(list)); len(list) == 0 {
		return
	}
	multi := len(list) > 1 && slices.ContainsFunc(list, func(c command) bool { return c.flag != removal })
	if w.selectDB(list[0].db); multi {
		w.stream = AppendCommand(w.stream, "MULTI")
	}
	for i := range list {
		w.selectDB(list[i].db)
		w.stream = append(w.stream, list[i].text...)
	}
	if multi {
		w.stream = AppendCommand(w.stream, "EXEC")
	}
}

func (w *writer) selectDB(db uint8) {
	if w.db != int(db) {
		w.db, w.stream = int(db), AppendCommand(w.stream, "SELECT", num.AppendInt(nil, int64(db)))
	}
}

// order sorts the commands of a transaction, and keeps one of each command about whole databases. Those divide the
// transaction into phases. Within a phase, commands of different nodes are on different keys, so their order has no effect.
func (w *writer) sortCommands(list []command) []command {
	if slices.ContainsFunc(list, func(c command) bool { return c.flag == AllShards }) {
		counts := map[int]int{} // by shard
		for i := range list {
			c := &list[i]
			if c.phase = 2 * counts[c.shard]; c.flag == AllShards {
				c.phase++
				counts[c.shard]++
			}
		}
		for shard := range w.shards {
			if counts[shard] != counts[0] {
				w.err = errSomeShards
			}
		}
		list = slices.DeleteFunc(list, func(c command) bool { return c.flag == AllShards && c.shard != 0 })
	}
	slices.SortFunc(list, func(a, b command) int {
		return cmp.Or(a.phase-b.phase, a.node-b.node, cmp.Compare(a.number, b.number))
	})
	return list
}

// maxJoined is how many commands become one at most.
const maxMerged = 1 << 16

// join makes one command of those in a row that are steps of one, as MSET and DEL have a step for each key.
func mergeCommands(list []command) []command {
	merged := list[:0]
	for len(list) > 0 {
		c, n := list[0], 1
		if c.flag == Mergeable && len(list) > 1 {
			name, count, _ := split(c.text)
			var all []byte
			for n = 0; n < min(len(list), maxMerged) && list[n].flag == Mergeable && list[n].db == c.db; n++ {
				next, _, args := split(list[n].text)
				if !bytes.Equal(next, name) {
					break
				}
				all = append(all, args...)
			}
			var w reply.Writer
			w.Array(1 + n*count)
			w.Bulk(name)
			c.text = append(w.Buf, all...)
		}
		merged, list = append(merged, c), list[n:]
	}
	return merged
}

// split returns the name of a command, the number of its arguments, and these in RESP.
func split(text []byte) (name []byte, count int, args []byte) {
	all, rest := reply.Parse(text)
	first, args := reply.Parse(rest)
	return first.Bulk, all.Len - 1, args
}
