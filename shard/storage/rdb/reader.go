package rdb

import (
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// maxProperties and maxProperty limit the number and the size of the auxiliary fields in Summary.Properties.
const (
	maxProperties = 64
	maxProperty   = 8 << 10 // enough for the slot ranges of any set of shards
)

var (
	// ErrUnsupported is wrapped by errors about features that Troupe does not support yet, such as certain value types.
	ErrUnsupported = codec.ErrUnsupported
	// ErrTooLarge is wrapped by the error for a value that needs more memory than the caller allows.
	ErrTooLarge = codec.ErrTooLarge
)

// Options configures Read.
type Options struct {
	Config *engine.Config // determines which collections use a compact encoding
	Now    int64          // Unix milliseconds; expired keys are skipped unless Config.NoExpiry is set
	Shards int
	Shard  func(slot uint16) int
	// KeyPatterns determines the slots that are passed to Shard. It may be nil.
	KeyPatterns *topology.KeyPatterns
	// Emit receives a batch of operations for a shard. The batches must be applied in order, and may share a
	// keyspace.Import or use one each. Emit returns a buffer to reuse for the next batch, or nil. If it returns an
	// error, Read stops.
	Emit func(shard int, ops []byte) (next []byte, err error)
	// Progress, if not nil, is called periodically with the number of keys read since the previous call.
	Progress func(keys int)
	// Skip, if not nil, is called once for each key and reports whether to leave it out. It must not retain the key.
	Skip func(key []byte) bool
	// Visit, if not nil, is called after each key that counts toward Summary.Keys. It must not retain the record. If it
	// returns an error, Read stops.
	Visit func(*Record) error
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
	// Definitions is nil unless Troupe has written the file. Its values have not been validated.
	Definitions *keyspace.Definitions
	// SkippedModules lists the modules whose auxiliary data, such as index definitions, was skipped.
	SkippedModules []string
	// ModuleStrings has the strings in SearchModuleData and DictionaryModuleData.
	ModuleStrings map[string]ModuleStrings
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
	*codec.Decoder
	Summary
	opts      Options
	formats   *formatTable
	batches   [][]byte // pending operations, by shard
	shard     int      // shard of the current key
	keyStart  int      // offset of the current key's operations in its batch
	key       []byte   // the current key
	skipped   bool     // Options.Skip has rejected the current key
	idle      int64    // idle time of the next key, or -1 if unknown
	frequency int
	reported  int // number of keys already reported to Progress
}

// Read reads an RDB file written by Redis 2.4 to 8.10 or by Valkey up to 9.1. It may read past the end of the file; see
// Summary.Rest. Errors from Options.Emit and Options.Visit are returned unchanged, and all others are of type *Error.
func Read(in io.Reader, opts Options) (*Summary, error) {
	r := &reader{Decoder: codec.NewFileDecoder(in, opts.MaxValue), opts: opts, batches: make([][]byte, opts.Shards)}
	r.Config, r.Flush, r.Strict = opts.Config, r.flushPartial, opts.Strict
	r.Memory = make([]int64, opts.Shards)
	r.Properties = map[string]string{}
	r.readHeader()
	for r.Err() == nil && r.next() {
	}
	for i := range r.batches {
		r.flushShard(i)
	}
	r.Summary.Bytes = r.Offset()
	if r.Err() == nil {
		r.Summary.Rest = r.Decoder.Rest()
		return &r.Summary, nil
	}
	var emitErr emitError
	if errors.As(r.Err(), &emitErr) {
		return &r.Summary, emitErr.error
	}
	return &r.Summary, &Error{Offset: r.Offset(), DB: int(r.DB), Key: string(r.key), Err: r.Err()}
}

// emitError marks an error returned by Options.Emit or Options.Visit.
type emitError struct{ error }

// readHeader reads the magic string and the version.
func (r *reader) readHeader() {
	head := string(r.Raw(len("REDIS0010")))
	if r.Err() != nil {
		return
	}
	digits, ok := strings.CutPrefix(head, "REDIS")
	if !ok {
		digits, ok = strings.CutPrefix(head, "VALKEY")
	}
	version, err := strconv.Atoi(digits)
	switch {
	case !ok || err != nil:
		r.Fail("not an RDB file")
	case !supportedVersion(version):
		r.Fail("unsupported RDB version %d; the newest supported version is %d", version, newestRead)
	}
	r.Version, r.formats = version, formatsOf(version)
	r.resetKey()
}

// resetKey clears the state of the previous key.
func (r *reader) resetKey() {
	r.Expiry, r.idle, r.frequency, r.key = 0, -1, -1, r.key[:0]
	r.ResetBudget()
}

// next reads one opcode or key, and reports whether more may follow.
func (r *reader) next() bool {
	switch op := r.Byte(); op {
	case opEnd:
		r.verifyChecksum()
		return false
	case opDatabase:
		db := r.Length()
		if db >= keyspace.Databases {
			r.Fail("database %d is out of range; there are only %d databases", db, keyspace.Databases)
			return false
		}
		r.DB = uint8(db)
	case opResize:
		r.Length()
		r.Length()
	case opSlotInfo:
		r.Length()
		r.Length()
		r.Length()
	case opRAMAge, opSlot:
		r.Length()
	case opTemplate:
		r.DefineTemplate()
	case opAux:
		r.readAux()
	case opExpiryMillis:
		r.setExpiry(int64(r.Uint64()))
	case opExpiry:
		b := r.Decoder.Bytes(4)
		r.setExpiry(1000 * int64(int32(uint32(b[0])|uint32(b[1])<<8|uint32(b[2])<<16|uint32(b[3])<<24)))
	case opIdle:
		r.idle = int64(min(r.Length(), 1<<32))
	case opFrequency:
		r.frequency = int(r.Byte())
	case opFunction, opOldFunction:
		r.Libraries = appendLibrary(r.Libraries, r.Decoder, op)
	case opModuleAux:
		r.skipModuleData()
	case opVendor:
		if r.Version >= codec.FirstValkey {
			r.Fail("%w", ErrSlotMigration)
		} else {
			r.Fail("module metadata attached to a key, which %w", ErrUnsupported)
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
	name := string(r.Text())
	value := r.Text()
	if name == definitionsField && r.Err() == nil {
		r.readDefinitions(value)
		return
	}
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
	want := r.Checksum()
	if got := r.Uint64(); r.Err() == nil && got != 0 && got != want {
		r.Fail("the file is damaged: stored checksum is %x, computed checksum is %x", got, want)
	}
}

// entry reads a key and its value.
func (r *reader) entry(rdbType byte) {
	r.key = append(r.key[:0], r.Text()...)
	r.Name = r.key
	if r.Err() != nil {
		return
	}
	switch {
	case r.Config.LFU:
		r.Clock = keyspace.FrequencyClock(r.opts.Now, keyspace.InitialFrequency)
		if r.frequency >= 0 {
			r.Clock = keyspace.FrequencyClock(r.opts.Now, uint8(r.frequency))
		}
	default:
		r.Clock = keyspace.IdleClock(r.opts.Now, max(r.idle, 0))
	}
	r.skipped = r.opts.Skip != nil && r.opts.Skip(r.key)
	r.shard = r.opts.Shard(slot.Under(r.opts.KeyPatterns, r.key))
	r.Ops = r.batches[r.shard]
	r.keyStart = len(r.Ops)
	valueOffset := r.Offset()
	switch empty := r.formats.read(r.Decoder, rdbType); {
	case empty:
		r.Empty++
	case r.skipped:
		r.Ops = r.Ops[:r.keyStart]
	case r.expired():
		r.Ops = r.Ops[:r.keyStart]
		r.Expired++
	default:
		r.Keys++
		r.Memory[r.shard] += data.EstimateKey(int64(len(r.key))+r.Stored(), r.Expiry != 0)
		r.visit(rdbType, valueOffset)
	}
	r.batches[r.shard] = r.Ops
	if len(r.Ops) >= codec.BatchBytes {
		r.flushShard(r.shard)
	}
	r.ReleaseBuffers()
	if r.Err() == nil {
		r.resetKey()
	}
}

// visit passes the current key, whose value has just been read, to Options.Visit.
func (r *reader) visit(rdbType byte, valueOffset int64) {
	if r.opts.Visit == nil || r.Err() != nil {
		return
	}
	use := r.TemplateUse
	if use.Template != nil {
		rdbType, valueOffset = use.Type, valueOffset+use.IDBytes
	}
	if err := r.opts.Visit(&Record{
		DB: int(r.DB), Key: r.key, Expiry: r.Expiry, template: use.Template.Append(nil),
		rdbType: rdbType, version: r.Version, offset: valueOffset, size: r.Offset() - valueOffset,
	}); err != nil {
		r.Fail("%w", emitError{err})
	}
}

// expired reports whether the current key has expired.
func (r *reader) expired() bool { return r.Expiry != 0 && r.Expiry <= r.opts.Now && !r.Config.NoExpiry }

// flushPartial emits the operations produced so far for a large value, or discards them if the key is left out.
func (r *reader) flushPartial() {
	switch {
	case r.skipped, r.expired():
		r.Ops = r.Ops[:r.keyStart]
	case r.BatchIsFull():
		r.batches[r.shard] = r.Ops
		r.flushShard(r.shard)
		r.Reopen(r.batches[r.shard])
		r.keyStart = 0
	}
}

// flushShard emits a shard's pending operations.
func (r *reader) flushShard(shard int) {
	ops := r.batches[shard]
	if r.Err() != nil || len(ops) == 0 {
		return
	}
	if r.opts.Progress != nil {
		r.opts.Progress(r.Keys - r.reported)
		r.reported = r.Keys
	}
	next, err := r.opts.Emit(shard, ops)
	if err != nil {
		r.Fail("%w", emitError{err})
	}
	r.batches[shard] = next[:0]
}
