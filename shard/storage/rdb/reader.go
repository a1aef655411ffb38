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

// maxProperties and maxProperty limit the number and the size of the auxiliary fields in Summary.Properties.
const (
	maxProperties = 64
	maxProperty   = 1 << 10
)

// ErrUnsupported is wrapped by errors about features that Troupe does not support yet, such as certain value types.
//
//nolint:staticcheck // The text begins with a proper noun.
var ErrUnsupported = errors.New("Troupe does not support yet")

// Options configures Read.
type Options struct {
	Config *engine.Config // determines which collections use a compact encoding
	Now    int64          // Unix milliseconds; expired keys are skipped unless Config.NoExpiry is set
	Shards int
	Shard  func(slot uint16) int
	// Emit receives a batch of operations for a shard. The batches must be applied in order, and may share a
	// keyspace.Import or use one each. Emit returns a buffer to reuse for the next batch, or nil. If it returns an
	// error, Read stops.
	Emit func(shard int, ops []byte) (next []byte, err error)
	// Progress, if not nil, is called periodically with the number of keys read since the previous call.
	Progress func(keys int)
	// Skip, if not nil, is called once for each key and reports whether to leave it out. It must not retain the key.
	Skip func(key []byte) bool
	// MaxValue is the maximum number of bytes of memory for one value. 0 allows any size.
	MaxValue int64
	// Strict makes Read check large collections for duplicate elements. By default it checks only small ones and leaves
	// the rest to keyspace.Import.
	Strict bool
}

// Summary describes the contents of a file.
type Summary struct {
	Version    int
	Keys       int // keys passed to Emit; if the shards end up with fewer, the file had duplicate keys
	Expired    int // keys skipped because they had expired
	Empty      int // empty collections skipped; old Redis versions may write them
	Bytes      int64
	Properties map[string]string
	Libraries  []string // source code of the function libraries
	Rest       []byte   // bytes that were read beyond the end of the file
	// SkippedModules lists the modules whose auxiliary data, such as index definitions, was skipped.
	SkippedModules []string
	// Memory is the estimated number of bytes that each shard's keys need. It tends to underestimate.
	Memory []int64
}

// Error reports where a file or payload is invalid.
type Error struct {
	Offset int64
	DB     int
	Key    string // the key that was being read, if any
	Err    error
}

func (e *Error) Error() string {
	location := ""
	if e.Key != "" {
		location = fmt.Sprintf(", at key %q of database %d", e.Key, e.DB)
	}
	return fmt.Sprintf("rdb: byte %d%s: %v", e.Offset, location, e.Err)
}

func (e *Error) Unwrap() error { return e.Err }

// reader reads an RDB file.
type reader struct {
	decoder
	Options
	Summary
	batches   [][]byte // pending operations, by shard
	shard     int      // shard of the current key
	keyStart  int      // offset of the current key's operations in its batch
	key       []byte   // the current key
	skipped   bool     // Options.Skip has rejected the current key
	idle      int64    // idle time of the next key, or -1 if unknown
	frequency int
	reported  int // number of keys already reported to Progress
}

// Read reads an RDB file written by Redis 2.4 to 8.8 or by Valkey up to 9.1. It may read past the end of the file; see
// Summary.Rest. Errors from Options.Emit are returned unchanged, and all others are of type *Error.
func Read(in io.Reader, opts Options) (*Summary, error) {
	r := &reader{Options: opts, batches: make([][]byte, opts.Shards)}
	r.cfg, r.in, r.buf = opts.Config, in, make([]byte, 0, readBuffer)
	r.flush, r.strict, r.budget.limit = r.flushPartial, opts.Strict, opts.MaxValue
	r.Memory = make([]int64, opts.Shards)
	r.Properties = map[string]string{}
	r.readHeader()
	for r.err == nil && r.next() {
	}
	for i := range r.batches {
		r.flushShard(i)
	}
	r.Bytes = r.offset()
	if r.err == nil {
		r.Rest = r.buf[r.pos:]
		return &r.Summary, nil
	}
	var emitErr emitError
	if errors.As(r.err, &emitErr) {
		return &r.Summary, emitErr.error
	}
	return &r.Summary, &Error{Offset: r.Bytes, DB: int(r.DB), Key: string(r.key), Err: r.err}
}

// emitError marks an error returned by Options.Emit.
type emitError struct{ error }

// readHeader reads the magic string and the version.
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
		r.fail("not an RDB file")
	case !supportedVersion(version):
		r.fail("unsupported RDB version %d; the newest supported version is %d", version, Newest)
	}
	r.Version, r.valkey = version, version >= firstValkey
	r.resetKey()
}

// resetKey clears the state of the previous key.
func (r *reader) resetKey() {
	r.Expiry, r.idle, r.frequency, r.key = 0, -1, -1, r.key[:0]
	r.resetBudget()
}

// next reads one opcode or key, and reports whether more may follow.
func (r *reader) next() bool {
	switch op := r.byte(); op {
	case opEnd:
		r.verifyChecksum()
		return false
	case opDatabase:
		db := r.length()
		if db >= keyspace.Databases {
			r.fail("database %d is out of range; there are only %d databases", db, keyspace.Databases)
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
			r.fail("module metadata attached to a key, which %w", ErrUnsupported)
		}
	default:
		r.entry(op)
	}
	return true
}

// ErrSlotMigration is the error for a snapshot that Valkey wrote while it was importing slots from another node.
var ErrSlotMigration = errors.New("the source was in the middle of a slot migration: retry after it has finished")

// setExpiry sets the expiry of the next key. A time before 1970 is clamped so that it still counts as expired.
func (r *reader) setExpiry(expiry int64) { r.Expiry = max(expiry, 1) }

func (r *reader) readAux() {
	name := string(r.text())
	value := r.text()
	if len(name) <= maxProperty && len(value) <= maxProperty && len(r.Properties) < maxProperties {
		r.Properties[name] = string(value)
	}
}

// verifyChecksum compares the stored checksum with the computed one. Files before version 5 have no checksum, and a
// stored value of 0 disables the check.
func (r *reader) verifyChecksum() {
	if r.Version < 5 {
		return
	}
	r.updateChecksum()
	want := r.crc
	if got := r.uint64(); r.err == nil && got != 0 && got != want {
		r.fail("the file is damaged: stored checksum is %x, computed checksum is %x", got, want)
	}
}

// entry reads a key and its value.
func (r *reader) entry(rdbType byte) {
	r.key = append(r.key[:0], r.text()...)
	r.Name = r.key
	if r.err != nil {
		return
	}
	switch {
	case r.Config.LFU:
		r.Clock = keyspace.FrequencyClock(r.Now, keyspace.InitialFrequency)
		if r.frequency >= 0 {
			r.Clock = keyspace.FrequencyClock(r.Now, uint8(r.frequency))
		}
	default:
		r.Clock = keyspace.IdleClock(r.Now, max(r.idle, 0))
	}
	r.skipped = r.Skip != nil && r.Skip(r.key)
	r.shard = r.Shard(slot.Of(r.key))
	r.ops = r.batches[r.shard]
	r.keyStart = len(r.ops)
	switch empty := r.value(rdbType); {
	case empty:
		r.Empty++
	case r.skipped:
		r.ops = r.ops[:r.keyStart]
	case r.expired():
		r.ops = r.ops[:r.keyStart]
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

// expired reports whether the current key has expired.
func (r *reader) expired() bool { return r.Expiry != 0 && r.Expiry <= r.Now && !r.Config.NoExpiry }

// flushPartial emits the operations produced so far for a large value, or discards them if the key is left out.
func (r *reader) flushPartial() {
	switch {
	case r.skipped, r.expired():
		r.ops = r.ops[:r.keyStart]
	case len(r.ops) >= batchBytes:
		r.batches[r.shard] = r.ops
		r.flushShard(r.shard)
		r.ops, r.keyStart = r.AppendMore(r.batches[r.shard], r.kind, r.cfg.ListMaxSize), 0
	}
}

// flushShard emits a shard's pending operations.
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
