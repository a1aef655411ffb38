package saga

import (
	"fmt"
	"hash/maphash"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// A script's transaction keeps the name of every key that the script has used, long after the script has dropped it. A
// short script can generate long names quickly, so their total size is limited.
const (
	minLongKey      = 256
	maxLongKeyBytes = 64 << 20
)

var errLongKeys = reply.Error(fmt.Sprintf(
	"ERR The keys of one script whose names have %d bytes or more are limited to %d MiB of names in total",
	minLongKey, maxLongKeyBytes>>20)) + reply.Undone

// longKeys counts the distinct keys with long names that a script has used. Its zero value is empty.
type longKeys struct {
	seed  maphash.Seed
	seen  map[uint64]struct{}
	bytes int
}

// add counts the keys of a command, and reports whether they are within the limit.
func (l *longKeys) add(info *command.Info, db int, args [][]byte) bool {
	if !slices.ContainsFunc(args, func(arg []byte) bool { return len(arg) >= minLongKey }) {
		return true
	}
	var room [8]command.KeyPos
	keys, _ := command.Keys(info, args, room[:0])
	for _, key := range keys {
		name := args[key.Pos]
		if len(name) < minLongKey {
			continue
		}
		if l.seen == nil {
			l.seed, l.seen = maphash.MakeSeed(), map[uint64]struct{}{}
		}
		hash := maphash.Bytes(l.seed, name) + uint64(db)
		if _, seen := l.seen[hash]; seen {
			continue
		}
		if l.bytes+len(name) > maxLongKeyBytes {
			return false
		}
		l.seen[hash], l.bytes = struct{}{}, l.bytes+len(name)
	}
	return true
}
