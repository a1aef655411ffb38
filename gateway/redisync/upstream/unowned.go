package upstream

import (
	"fmt"

	"github.com/troupedb/troupe/shard/command"
)

// A master of a Redis Cluster can hold keys in slots that it does not own, for example after an abandoned migration.
// They are part of its snapshot and its stream, but clients are redirected to the slot's owner and never see them. The
// import therefore takes each slot from its owner alone.

// unownedData counts what the current attempt has skipped for that reason.
type unownedData struct {
	keys, writes int64
	example      string // the first key, and the master that holds it
}

// String returns a sentence for the operator, or "" if nothing was skipped.
func (u unownedData) String() string {
	if u.example == "" {
		return ""
	}
	return fmt.Sprintf("Skipped %d keys and %d writes, such as %s, because their master does not own their slot. "+
		"Clients of the source cannot read them either.", u.keys, u.writes, u.example)
}

// isUnowned reports whether a key is in a slot that the link's master does not own.
func (l *masterLink) isUnowned(key []byte) bool { return l.layout.owner(key) != l.index }

// skipUnownedKey is like isUnowned, but also counts the key as skipped.
func (l *masterLink) skipUnownedKey(key []byte) bool {
	if !l.isUnowned(key) {
		return false
	}
	l.recordUnowned(key, unownedData{keys: 1})
	return true
}

// ownsKeys reports whether the link's master owns the keys of a command, and counts the command as skipped if not. A
// Redis Cluster requires all keys of a command to be in one slot, so the first key decides.
func (l *masterLink) ownsKeys(args [][]byte) bool {
	if l.layout == nil {
		return true
	}
	info, errReply := l.job.Server.Table.Resolve(args)
	if errReply != "" || !info.HasKeys() { // An invalid command fails when it is applied.
		return true
	}
	l.keys, _ = command.Keys(info, args, l.keys[:0])
	if len(l.keys) == 0 || !l.isUnowned(args[l.keys[0].Pos]) {
		return true
	}
	l.recordUnowned(args[l.keys[0].Pos], unownedData{writes: 1})
	return false
}

func (l *masterLink) recordUnowned(key []byte, more unownedData) {
	l.job.updateStatus(func(s *Status) {
		if s.unowned.example == "" {
			s.unowned.example = fmt.Sprintf("%.100q at %s", key, l.addr)
			l.job.Log.Warn("import skips keys in slots that their master does not own", "master", l.addr)
		}
		s.unowned.keys += more.keys
		s.unowned.writes += more.writes
	})
}
