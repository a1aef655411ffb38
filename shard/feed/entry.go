package feed

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/shard/reply"
)

// A feed is a sequence of entries. An entry is
//
//	its length with this head (4 bytes), its kind (1), a saga (8) and its attempt (8), its time (8), commands
//
// and a command is
//
//	its length with this head (4), its Flag (1), database (1), shard (2), number (8), its words in RESP
//
// Numbers are little endian. A command's number tells its order among the commands of its node.
const (
	entryHeaderSize   = 29
	commandHeaderSize = 16
	flagOffset        = 4
)

// kind tells what an entry says.
type entryKind byte

const (
	entryChanges   entryKind = iota // the commands of a client's command or of an inline transaction
	entrySagaPart                   // commands of a saga that may still abort; there are none if it has only read
	entryCommitted                  // the saga has committed on a shard
	entryAborted                    // it has aborted on a shard
)

// Saga is one attempt of a saga.
type Saga struct{ ID, Attempt uint64 }

// Flag tells how a command goes together with the others of its transaction.
type Flag byte

const (
	Plain Flag = iota
	// Joins marks a command that takes any number of keys, so that several in a row become one.
	Mergeable
	// Whole marks a command about whole databases. Every shard reports it, and the replica gets it once.
	AllShards
	removal // of a key that has expired or was evicted, which alone needs no MULTI
	undone  // the command does not count
)

type entry struct {
	kind     entryKind
	saga     Saga
	commands []command
	time     int64
	size     int    // bytes
	round    uint64 // of the Merger, in which it came
}

type command struct {
	flag        Flag
	db          uint8
	shard, node int
	number      uint64
	text        []byte
	phase       int // see order
}

var errMalformed = errors.New("a node has sent a malformed feed")

func appendEntry(dst []byte, k entryKind, id Saga, now int64, commands []byte) []byte {
	dst = append(binary.LittleEndian.AppendUint32(dst, uint32(entryHeaderSize+len(commands))), byte(k))
	dst = binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(dst, id.ID), id.Attempt)
	return append(binary.LittleEndian.AppendUint64(dst, uint64(now)), commands...)
}

// append appends the command, with this name and these arguments as its words.
func (c *command) append(dst []byte, name string, args [][]byte) []byte {
	from := len(dst)
	dst = binary.LittleEndian.AppendUint16(append(dst, 0, 0, 0, 0, byte(c.flag), c.db), uint16(c.shard))
	dst = AppendCommand(binary.LittleEndian.AppendUint64(dst, c.number), name, args...)
	binary.LittleEndian.PutUint32(dst[from:], uint32(len(dst)-from))
	return dst
}

// AppendCommand appends a command in RESP.
func AppendCommand(dst []byte, name string, args ...[]byte) []byte {
	w := reply.Writer{Buf: dst}
	w.Array(1 + len(args))
	w.BulkString(name)
	for _, a := range args {
		w.Bulk(a)
	}
	return w.Buf
}

// cut splits off the entry or command that b begins with, whose head has so many bytes.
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

// parseEntry reads the first entry of a node's feed. The entry refers to b.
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
