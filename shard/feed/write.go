package feed

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"slices"

	spec "github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

var errPartialFlush = errors.New("databases were flushed or swapped on only some of the shards")

// writer encodes transactions the way a redis-server does in its replication stream.
type writer struct {
	shards   int
	db       int // the database selected in the stream, or -1
	stream   []byte
	required Requirement
	err      error
}

func (w *writer) transaction(list []command) {
	var trailing []command
	w.writeAtomically(slices.DeleteFunc(list, func(c command) bool {
		if c.flag == Trailing {
			trailing = append(trailing, c)
		}
		return c.flag == Trailing
	}))
	slices.SortFunc(trailing, func(a, b command) int { return cmp.Compare(a.number, b.number) })
	w.write(trailing)
}

func (w *writer) writeAtomically(list []command) {
	if list = mergeCommands(w.sortCommands(takeSequences(w.takeRequirements(list)))); len(list) == 0 {
		return
	}
	multi := len(list) > 1 && slices.ContainsFunc(list, func(c command) bool { return c.flag != removal })
	if multi {
		w.stream = AppendCommand(w.stream, "MULTI")
	}
	w.write(list)
	if multi {
		w.stream = AppendCommand(w.stream, "EXEC")
	}
}

func (w *writer) write(list []command) {
	for i := range list {
		w.selectDB(list[i].db)
		w.stream = append(w.stream, list[i].text...)
	}
}

// takeRequirements removes the requirements from list and records what they need together.
func (w *writer) takeRequirements(list []command) []command {
	return slices.DeleteFunc(list, func(c command) bool {
		if c.flag != requirement {
			return false
		}
		_, _, args := splitCommand(c.text)
		versions, rest := reply.Parse(args)
		if len(versions.Bulk) == 2 {
			w.required.Redis = max(w.required.Redis, int(versions.Bulk[0]))
			w.required.Valkey = max(w.required.Valkey, int(versions.Bulk[1]))
		}
		if len(rest) == 0 { // Earlier versions of Troupe send no modules.
			return true
		}
		if modules, _ := reply.Parse(rest); len(modules.Bulk) == 1 {
			w.required.Modules |= spec.ModuleSet(modules.Bulk[0])
		}
		return true
	})
}

// takeSequences removes the sequence numbers from list, and gives each to the subsequent commands of its shard.
func takeSequences(list []command) []command {
	isSequence := func(c command) bool { return c.flag == sequence }
	if !slices.ContainsFunc(list, isSequence) {
		return list
	}
	byShard := map[int]uint64{}
	for i, c := range list {
		if isSequence(c) {
			_, _, args := splitCommand(c.text)
			n, _ := reply.Parse(args)
			byShard[c.shard], _ = binary.Uvarint(n.Bulk)
		}
		list[i].sequence = byShard[c.shard]
	}
	return slices.DeleteFunc(list, isSequence)
}

func (w *writer) selectDB(db uint8) {
	if w.db != int(db) {
		w.db, w.stream = int(db), AppendCommand(w.stream, "SELECT", num.AppendInt(nil, int64(db)))
	}
}

// sortCommands sorts the commands of a transaction and keeps a single instance of each AllShards command. AllShards
// commands divide the transaction into phases. Within a phase, commands from different nodes affect different keys, so
// their relative order matters only if they have sequence numbers.
func (w *writer) sortCommands(list []command) []command {
	if slices.ContainsFunc(list, func(c command) bool { return c.flag == AllShards }) {
		counts := map[int]int{} // AllShards commands seen, by shard
		for i := range list {
			c := &list[i]
			c.phase = 2 * counts[c.shard]
			if c.flag == AllShards {
				c.phase++
				counts[c.shard]++
			}
		}
		for shard := range w.shards {
			if counts[shard] != counts[0] {
				w.err = errPartialFlush
			}
		}
		list = slices.DeleteFunc(list, func(c command) bool { return c.flag == AllShards && c.shard != 0 })
	}
	slices.SortFunc(list, func(a, b command) int {
		return cmp.Or(a.phase-b.phase, cmp.Compare(a.sequence, b.sequence), a.node-b.node,
			cmp.Compare(a.number, b.number))
	})
	return list
}

// maxMerged is the maximum number of commands that are merged into one.
const maxMerged = 1 << 16

// mergeCommands merges runs of Mergeable commands. Such runs arise because commands like MSET and DEL execute one step
// per key.
func mergeCommands(list []command) []command {
	merged := list[:0]
	for len(list) > 0 {
		c, n := list[0], 1
		if c.flag == Mergeable && len(list) > 1 {
			name, count, _ := splitCommand(c.text)
			var mergedArgs []byte
			for n = 0; n < min(len(list), maxMerged) && list[n].flag == Mergeable && list[n].db == c.db; n++ {
				next, _, args := splitCommand(list[n].text)
				if !bytes.Equal(next, name) {
					break
				}
				mergedArgs = append(mergedArgs, args...)
			}
			var w reply.Writer
			w.Array(1 + n*count)
			w.Bulk(name)
			c.text = append(w.Buf, mergedArgs...)
		}
		merged, list = append(merged, c), list[n:]
	}
	return merged
}

// splitCommand returns an encoded command's name, its number of arguments, and the arguments in RESP.
func splitCommand(text []byte) (name []byte, count int, args []byte) {
	header, rest := reply.Parse(text)
	first, args := reply.Parse(rest)
	return first.Bulk, header.Len - 1, args
}
