package upstream

import (
	"bytes"
	"fmt"
	"maps"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/slot"
)

// slotMigrations holds what the files of one server say about its slots. Redis 8.8 logs TRIMSLOTS, which deletes all
// keys in some slots, when it has given them away or has failed to receive them. Valkey 9.1 logs the deletion of each
// key instead, and encloses the keys that it receives in CLUSTER SYNCSLOTS ESTABLISH and FINISH. Its CLUSTER FLUSHSLOT
// trims one slot.
//
// None of these commands is executed. Finding the keys of a slot would take a scan each time, so the import leaves out
// everything that the server wrote to a slot before it last trimmed that slot. The result is the same, because all keys
// of a command are in one slot.
type slotMigrations struct {
	commands int64 // the number recorded so far
	// trimmedAt holds the number of the last command that trimmed each slot. uncommitted holds the same for the current
	// transaction, which a truncated AOF may not complete.
	trimmedAt, uncommitted map[uint16]int64
	inTxn                  bool
	importing              map[string]bool // the names of the migrations that Valkey is receiving
}

// maxSlotImports is the maximum number of unfinished migrations. Each has at least one slot of its own.
const maxSlotImports = slot.Count

// isMigrationStep reports whether a command is one of those that slotMigrations describes.
func isMigrationStep(args [][]byte) bool {
	return engine.IsKeyword(args[0], "TRIMSLOTS") || engine.IsKeyword(args[0], "CLUSTER") && len(args) > 2 &&
		(engine.IsKeyword(args[1], "SYNCSLOTS") || engine.IsKeyword(args[1], "FLUSHSLOT"))
}

// record must be called for each command of the server, in order. It reports whether the command is a migration step,
// and returns an error if that step is malformed.
func (m *slotMigrations) record(args [][]byte) (isStep bool, err error) {
	m.commands++
	isStep = isMigrationStep(args)
	switch {
	case isStep && !m.recordStep(args):
		return true, fmt.Errorf("the command %.80q is malformed", bytes.Join(args, []byte{' '}))
	case engine.IsKeyword(args[0], "MULTI"):
		m.inTxn = true
	case engine.IsKeyword(args[0], "EXEC"):
		m.inTxn = false
	}
	if !m.inTxn && len(m.uncommitted) > 0 {
		maps.Copy(m.trimmedAt, m.uncommitted)
		clear(m.uncommitted)
	}
	return isStep, nil
}

// recordStep records a migration step, and reports whether it is well formed.
func (m *slotMigrations) recordStep(args [][]byte) bool {
	if engine.IsKeyword(args[0], "TRIMSLOTS") { // TRIMSLOTS RANGES count first last [first last ...]
		if len(args) < 5 || len(args)%2 == 0 || !engine.IsKeyword(args[1], "RANGES") {
			return false
		}
		for bounds := range slices.Chunk(args[3:], 2) {
			if !m.trim(bounds[0], bounds[1]) {
				return false
			}
		}
		count, _ := num.ParseInt(args[2])
		return count == int64(len(args[3:])/2)
	}
	if engine.IsKeyword(args[1], "FLUSHSLOT") {
		return m.trim(args[2], args[2])
	}
	name := slices.IndexFunc(args[:len(args)-1], func(arg []byte) bool { return engine.IsKeyword(arg, "NAME") }) + 1
	switch {
	case engine.IsKeyword(args[2], "ESTABLISH") && name > 0:
		m.beginImport(string(args[name]))
	case engine.IsKeyword(args[2], "FINISH") && name > 0:
		delete(m.importing, string(args[name]))
	default:
		return false
	}
	return true
}

// trim records that the current command trims the slots from first to last, and reports whether they are valid.
func (m *slotMigrations) trim(first, last []byte) bool {
	from, fromOK := num.ParseInt(first)
	to, toOK := num.ParseInt(last)
	if !fromOK || !toOK || from < 0 || from > to || to >= slot.Count {
		return false
	}
	if m.trimmedAt == nil {
		m.trimmedAt, m.uncommitted = map[uint16]int64{}, map[uint16]int64{}
	}
	for n := from; n <= to; n++ {
		m.uncommitted[uint16(n)] = m.commands
	}
	return true
}

// beginImport records that Valkey has begun to receive slots.
func (m *slotMigrations) beginImport(name string) {
	if m.importing == nil {
		m.importing = map[string]bool{}
	}
	if len(m.importing) < maxSlotImports {
		m.importing[name] = true
	}
}

// isEverTrimmed reports whether any command trims the slot of a key. Snapshots precede all commands, so such a key in a
// snapshot must be left out.
func (m *slotMigrations) isEverTrimmed(key []byte) bool { return m.trimmedAt[slot.Of(key)] > 0 }

// newFilter returns the batchReader filter for reading the recorded commands again. It leaves out the migration steps,
// and the commands whose keys are trimmed later.
func (m *slotMigrations) newFilter(table *command.Table) func(args [][]byte) (bool, error) {
	var number int64
	var keys []command.KeyPos
	return func(args [][]byte) (bool, error) {
		number++
		if isMigrationStep(args) {
			return false, nil
		}
		if len(m.trimmedAt) == 0 {
			return true, nil
		}
		info, errReply := table.Resolve(args)
		if errReply != "" || !info.HasKeys() { // An invalid command fails when it is applied.
			return true, nil
		}
		keys, _ = command.Keys(info, args, keys[:0])
		trimmed := 0
		for _, key := range keys {
			if m.trimmedAt[slot.Of(args[key.Pos])] > number {
				trimmed++
			}
		}
		if trimmed > 0 && trimmed < len(keys) {
			return false, fmt.Errorf("%.40q has keys in several slots, and only some of those were migrated later; "+
				"run BGREWRITEAOF on the source and import the rewritten AOF", args[0])
		}
		return trimmed == 0, nil
	}
}
