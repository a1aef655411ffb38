package feed

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/shard/reply"
)

// A feed is a sequence of entries, each of which contains commands. The layouts, with sizes in bytes, are:
//
//   - entry: length including the header (4), kind (1), saga ID (8), attempt (8), time (8), commands
//   - command: length including the header (4), Flag (1), database (1), shard (2), number (8), arguments in RESP
//
// Integers are little endian. The number is a per-node sequence number that orders the node's commands.
const (
	entryHeaderSize   = 29
	commandHeaderSize = 16
	flagOffset        = 4
)

// entryKind is the type of an entry.
type entryKind byte

const (
	entryChanges   entryKind = iota // the changes of a single command or an inline transaction
	entrySagaPart                   // commands of a saga that may still abort; empty if it only read
	entryCommitted                  // the saga has committed on a shard
	entryAborted                    // the saga has aborted on a shard
)

// Saga identifies one attempt of a saga.
type Saga struct{ ID, Attempt uint64 }

// Flag says how a command combines with the others in its transaction.
type Flag byte

const (
	Plain Flag = iota
	// Mergeable marks a command that takes any number of keys, so that consecutive ones can be merged.
	Mergeable
	// AllShards marks a command that affects whole databases. Every shard reports such a command, but it is sent
	// downstream only once.
	AllShards
	removal     // deletes what has expired or been evicted; removals alone need no MULTI
	undone      // the command was rolled back and is skipped
	requirement // not a command; its arguments hold a Requirement's two versions, a byte each, and its modules
	sequence    // not a command; its argument is that of Shard.SetSequence
	// Trailing marks a command that is sent after its transaction. A server that does not know it then skips only that
	// command. All such commands must come from one shard.
	Trailing
)

type entry struct {
	kind     entryKind
	saga     Saga
	commands []command
	time     int64
	size     int    // encoded size in bytes
	round    uint64 // the Merger round in which the entry arrived
}

type command struct {
	flag        Flag
	db          uint8
	shard, node int
	number      uint64
	text        []byte
	phase       int    // see sortCommands
	sequence    uint64 // see Shard.SetSequence
}

var errMalformed = errors.New("received a malformed feed from a node")

func appendEntry(dst []byte, k entryKind, id Saga, now int64, commands []byte) []byte {
	dst = append(binary.LittleEndian.AppendUint32(dst, uint32(entryHeaderSize+len(commands))), byte(k))
	dst = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, id.ID), id.Attempt)
	return append(binary.LittleEndian.AppendUint64(dst, uint64(now)), commands...)
}

// append appends the encoded command, with the given name and arguments, to dst.
func (c *command) append(dst []byte, name string, args [][]byte) []byte {
	start := len(dst)
	dst = binary.LittleEndian.AppendUint16(append(dst, 0, 0, 0, 0, byte(c.flag), c.db), uint16(c.shard))
	dst = AppendCommand(binary.LittleEndian.AppendUint64(dst, c.number), name, args...)
	binary.LittleEndian.PutUint32(dst[start:], uint32(len(dst)-start))
	return dst
}

// AppendCommand appends a RESP-encoded command to dst.
func AppendCommand(dst []byte, name string, args ...[]byte) []byte {
	w := reply.Writer{Buf: dst}
	w.Array(1 + len(args))
	w.BulkString(name)
	for _, a := range args {
		w.Bulk(a)
	}
	return w.Buf
}

// splitRecord splits b after its first entry or command, whose header has headerSize bytes.
func splitRecord(b []byte, headerSize int) (first, rest []byte, err error) {
	if len(b) < headerSize {
		return nil, nil, errMalformed
	}
	n := int(binary.LittleEndian.Uint32(b))
	if n < headerSize || n > len(b) {
		return nil, nil, errMalformed
	}
	return b[:n], b[n:], nil
}

// parseEntry decodes the first entry in a node's feed. The entry points into b.
func parseEntry(b []byte, node int) (e entry, rest []byte, err error) {
	if b, rest, err = splitRecord(b, entryHeaderSize); err != nil || entryKind(b[4]) > entryAborted {
		return e, nil, errMalformed
	}
	e.kind, e.saga = entryKind(b[4]), Saga{binary.LittleEndian.Uint64(b[5:]), binary.LittleEndian.Uint64(b[13:])}
	e.time, e.size = int64(binary.LittleEndian.Uint64(b[21:])), len(b)
	for b = b[entryHeaderSize:]; len(b) > 0; {
		var c []byte
		if c, b, err = splitRecord(b, commandHeaderSize); err != nil {
			return e, nil, err
		}
		if flag := Flag(c[flagOffset]); flag != undone {
			e.commands = append(e.commands, command{
				flag: flag, db: c[5], shard: int(binary.LittleEndian.Uint16(c[6:])), node: node,
				number: binary.LittleEndian.Uint64(c[8:]), text: c[commandHeaderSize:],
			})
		}
	}
	return e, rest, nil
}
