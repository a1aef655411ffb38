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
	if list = join(w.order(list)); len(list) == 0 {
		return
	}
	multi := len(list) > 1 && slices.ContainsFunc(list, func(c command) bool { return c.flag != removal })
	if w.use(list[0].db); multi {
		w.stream = AppendCommand(w.stream, "MULTI")
	}
	for i := range list {
		w.use(list[i].db)
		w.stream = append(w.stream, list[i].text...)
	}
	if multi {
		w.stream = AppendCommand(w.stream, "EXEC")
	}
}

func (w *writer) use(db uint8) {
	if w.db != int(db) {
		w.db, w.stream = int(db), AppendCommand(w.stream, "SELECT", num.AppendInt(nil, int64(db)))
	}
}

// order sorts the commands of a transaction, and keeps one of each command about whole databases. Those divide the
// transaction into phases. Within a phase, commands of different nodes are on different keys, so their order has no effect.
func (w *writer) order(list []command) []command {
	if slices.ContainsFunc(list, func(c command) bool { return c.flag == Whole }) {
		wholes := map[int]int{} // by shard
		for i := range list {
			c := &list[i]
			if c.phase = 2 * wholes[c.shard]; c.flag == Whole {
				c.phase++
				wholes[c.shard]++
			}
		}
		for shard := range w.shards {
			if wholes[shard] != wholes[0] {
				w.err = errSomeShards
			}
		}
		list = slices.DeleteFunc(list, func(c command) bool { return c.flag == Whole && c.shard != 0 })
	}
	slices.SortFunc(list, func(a, b command) int {
		return cmp.Or(a.phase-b.phase, a.node-b.node, cmp.Compare(a.number, b.number))
	})
	return list
}

// maxJoined is how many commands become one at most.
const maxJoined = 1 << 16

// join makes one command of those in a row that are steps of one, as MSET and DEL have a step for each key.
func join(list []command) []command {
	joined := list[:0]
	for len(list) > 0 {
		c, n := list[0], 1
		if c.flag == Joins && len(list) > 1 {
			name, count, _ := split(c.text)
			var all []byte
			for n = 0; n < min(len(list), maxJoined) && list[n].flag == Joins && list[n].db == c.db; n++ {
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
		joined, list = append(joined, c), list[n:]
	}
	return joined
}

// split returns the name of a command, the number of its arguments, and these in RESP.
func split(text []byte) (name []byte, count int, args []byte) {
	all, rest := reply.Parse(text)
	first, args := reply.Parse(rest)
	return first.Bulk, all.Len - 1, args
}
