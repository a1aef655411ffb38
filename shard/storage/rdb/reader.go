package rdb

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
)

// maxProperties and maxProperty bound what Summary keeps of a file's properties.
const (
	maxProperties = 64
	maxProperty   = 1 << 10
)

// ErrNotThere is wrapped by errors about what Troupe does not have yet, as a type of value.
//
//lint:ignore ST1005 it begins with a name
var ErrUnsupported = errors.New("Troupe does not have yet")

// Options are what Read needs to know.
type Options struct {
	Config *engine.Config // decides which collections are small
	Now    int64          // Unix milliseconds; keys whose time has come are left out, unless Config says NoExpiry
	Shards int
	Shard  func(slot uint16) int
	// Take takes operations for a keyspace.Import of a shard. They are to be carried out in the order of
	// the calls, by one Import or by one each. It returns the memory for the next ones, or nil. An error ends the reading.
	Emit func(shard int, ops []byte) (next []byte, err error)
	// Progress, if not nil, is told now and then how many more keys were read.
	Progress func(keys int)
	// MaxValue is how many bytes of memory one value may take. 0 allows any size.
	MaxValue int64
	// Strict finds repeated elements in large collections too. Without it the keyspace.Import finds them.
	Strict bool
}

// Summary is what a file had.
type Summary struct {
	Version    int
	Keys       int // given to Take. If the shards have fewer in the end, a key was there twice.
	Expired    int // left out
	Empty      int // left out: collections without elements, which an old Redis may have written
	Bytes      int64
	Properties map[string]string
	Libraries  []string // the code of libraries of functions
	Rest       []byte   // what was read beyond the end of the file
	// SkippedModules names the modules whose data outside of keys, such as index definitions, was left out.
	SkippedModules []string
	// Memory estimates how many bytes the keys of each shard take. The estimate is on the low side.
	Memory []int64
}

// Error tells where a file or a payload is wrong.
type Error struct {
	Offset int64
	DB     int
	Key    string // that was being read, empty: none
	Err    error
}

func (e *Error) Error() string {
	at := ""
	if e.Key != "" {
		at = fmt.Sprintf(", at key %q of database %d", e.Key, e.DB)
	}
	return fmt.Sprintf("rdb: byte %d%s: %v", e.Offset, at, e.Err)
}

func (e *Error) Unwrap() error { return e.Err }

// reader reads a file.
type reader struct {
	decoder
	Options
	Summary
	batches   [][]byte // of operations, by shard
	shard     int      // of the present key
	from      int      // where its operations begin
	key       []byte   // the present one
	idle      int64    // of the next key, -1: unknown
	frequency int
	reported  int // keys, to Progress
}

// Read reads an RDB file, of Redis 2.4 to 8.8 and Valkey up to 9.1. It reads up to its end, and perhaps
// on. All errors but those of Take are an *Error.
func Read(in io.Reader, o Options) (*Summary, error) {
	r := &reader{Options: o, batches: make([][]byte, o.Shards)}
	r.cfg, r.in, r.buf = o.Config, in, make([]byte, 0, readBuffer)
	r.flush, r.strict, r.budget.limit = r.flushPartial, o.Strict, o.MaxValue
	r.Memory = make([]int64, o.Shards)
	r.Properties = map[string]string{}
	r.readHeader()
	for r.err == nil && r.next() {
	}
	for i := range r.batches {
		r.flushShard(i)
	}
	r.Bytes = r.offset()
	if r.err == nil {
		r.Rest = r.buf[r.at:]
		return &r.Summary, nil
	}
	var emitErr emitError
	if errors.As(r.err, &emitErr) {
		return &r.Summary, emitErr.error
	}
	return &r.Summary, &Error{Offset: r.Bytes, DB: int(r.DB), Key: string(r.key), Err: r.err}
}

// takeError is an error of Take.
type emitError struct{ error }

// begin reads the first bytes, which tell the version.
func (r *reader) readHeader() {
	head := string(r.raw(len("REDIS0010")))
	if r.err != nil {
		return
	}
	digits, ok := strings.CutPrefix(head, "REDIS")
	if !ok {
		digits, ok = strings.CutPrefix(head, "VALKEY")
	}
	version, err := strconv.Atoi(digits)
	switch {
	case !ok || err != nil:
		r.fail("this is no RDB file")
	case !supportedVersion(version):
		r.fail("version %d of RDB files, and the newest that can be read is %d", version, Newest)
	}
	r.Version, r.valkey = version, version >= firstValkey
	r.resetKey()
}

// forget forgets what was said about the last key.
func (r *reader) resetKey() {
	r.Expiry, r.idle, r.frequency, r.key = 0, -1, -1, r.key[:0]
	r.resetBudget()
}

// next reads up to the end of the next key, and tells whether there may be another.
func (r *reader) next() bool {
	switch op := r.byte(); op {
	case opEnd:
		r.verifyChecksum()
		return false
	case opDatabase:
		db := r.length()
		if db >= keyspace.Databases {
			r.fail("database %d, and there are %d", db, keyspace.Databases)
			return false
		}
		r.DB = uint8(db)
	case opResize:
		r.length()
		r.length()
	case opSlotInfo:
		r.length()
		r.length()
		r.length()
	case opAux:
		r.readAux()
	case opExpiryMillis:
		r.setExpiry(int64(r.uint64()))
	case opExpiry:
		b := r.bytes(4)
		r.setExpiry(1000 * int64(int32(uint32(b[0])|uint32(b[1])<<8|uint32(b[2])<<16|uint32(b[3])<<24)))
	case opIdle:
		r.idle = int64(min(r.length(), 1<<32))
	case opFrequency:
		r.frequency = int(r.byte())
	case opFunction, opOldFunction:
		r.Libraries = appendLibrary(r.Libraries, &r.decoder, op)
	case opModuleAux:
		r.skipModuleData()
	case opVendor:
		if r.valkey {
			r.fail("%w", ErrSlotMigration)
		} else {
			r.fail("metadata that a module has attached to a key, which %w", ErrUnsupported)
		}
	default:
		r.entry(op)
	}
	return true
}

// ErrSlotMigration is the error for a snapshot that Valkey wrote while it was importing slots from another node.
var ErrSlotMigration = errors.New("the source was in the middle of a slot migration: wait for its end")

// expires sets the next key's expiry. One before 1970 is over too.
func (r *reader) setExpiry(at int64) { r.Expiry = max(at, 1) }

func (r *reader) readAux() {
	name := string(r.text())
	value := r.text()
	if len(name) <= maxProperty && len(value) <= maxProperty && len(r.Properties) < maxProperties {
		r.Properties[name] = string(value)
	}
}

// checksum compares the file's with its bytes. Files before version 5 have none, and 0 is none.
func (r *reader) verifyChecksum() {
	if r.Version < 5 {
		return
	}
	r.updateChecksum()
	want := r.crc
	if got := r.uint64(); r.err == nil && got != 0 && got != want {
		r.fail("the file is damaged: its checksum is %x, that of its bytes %x", got, want)
	}
}

// entry reads a key and its value.
func (r *reader) entry(kind byte) {
	r.key = append(r.key[:0], r.text()...)
	r.Name = r.key
	if r.err != nil {
		return
	}
	switch {
	case r.Config.LFU:
		r.Clock = keyspace.FrequencyClock(r.Now, keyspace.NewFrequency)
		if r.frequency >= 0 {
			r.Clock = keyspace.FrequencyClock(r.Now, uint8(r.frequency))
		}
	default:
		r.Clock = keyspace.IdleClock(r.Now, max(r.idle, 0))
	}
	r.shard = r.Shard(slot.Of(r.key))
	r.ops = r.batches[r.shard]
	r.from = len(r.ops)
	switch empty := r.value(kind); {
	case empty:
		r.Empty++
	case r.expired():
		r.ops = r.ops[:r.from]
		r.Expired++
	default:
		r.Keys++
		r.Memory[r.shard] += int64(len(r.key)) + tableOverhead + r.budget.stored
	}
	if r.batches[r.shard] = r.ops; len(r.ops) >= batchBytes {
		r.flushShard(r.shard)
	}
	r.releaseBuffers()
	if r.err == nil {
		r.resetKey()
	}
}

// over tells whether the present key has expired.
func (r *reader) expired() bool { return r.Expiry != 0 && r.Expiry <= r.Now && !r.Config.NoExpiry }

// takeFull gives the operations so far of a large value away.
func (r *reader) flushPartial() {
	switch {
	case r.expired():
		r.ops = r.ops[:r.from]
	case len(r.ops) >= batchBytes:
		r.batches[r.shard] = r.ops
		r.flushShard(r.shard)
		r.ops, r.from = r.AppendMore(r.batches[r.shard], r.kind, r.cfg.ListMaxSize), 0
	}
}

// take gives a shard's operations away.
func (r *reader) flushShard(shard int) {
	ops := r.batches[shard]
	if r.err != nil || len(ops) == 0 {
		return
	}
	if r.Progress != nil {
		r.Progress(r.Keys - r.reported)
		r.reported = r.Keys
	}
	next, err := r.Emit(shard, ops)
	if err != nil {
		r.fail("%w", emitError{err})
	}
	r.batches[shard] = next[:0]
}
