package dump

import (
	"context"
	"io"
	"strconv"
	"time"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/definitions"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

const (
	// scanBatch is the number of keys scanned at a time, and maxChunk is roughly the number of bytes written at a time.
	scanBatch = 128
	maxChunk  = 64 << 10
)

// Writer writes keyspaces to an RDB file.
type Writer struct {
	file    *rdb.Writer
	encoder rdb.Encoder
	chunk   []byte
	refs    []data.Ref
	keys    int
	// Definitions is the newest table among the keyspaces so far. Close writes it.
	Definitions *keyspace.Definitions
	// AfterChunk, if not nil, is called after each chunk is written.
	AfterChunk func()
	// Include, if not nil, reports whether to write a key. It must not retain the key.
	Include func(db int, key []byte) bool
	// MinVersion is the lowest RDB version that the file may have.
	MinVersion int
}

// NewWriter starts an RDB file with the auxiliary fields that Redis writes, including the given Redis version. See
// rdb.NewWriter for how out affects the version of the file.
func NewWriter(out io.Writer, version string, compress bool, created time.Time) *Writer {
	w := &Writer{file: rdb.NewWriter(out), encoder: rdb.Encoder{NoCompression: !compress, File: true}}
	w.file.Aux("redis-ver", version)
	w.file.Aux("redis-bits", strconv.Itoa(strconv.IntSize))
	w.file.Aux("ctime", strconv.FormatInt(created.Unix(), 10))
	w.file.Aux("aof-base", "0")
	return w
}

// SetTarget selects the server that must be able to read the file, which is Redis by default. It must be called before
// Add, which then fails with rdb.ErrIncompatible at a value that the server cannot store.
func (w *Writer) SetTarget(target codec.Target) { w.encoder.Target = target }

// WriteLineage records the data's lineage, unless that is empty. It must be called before WriteLibraries and Add.
func (w *Writer) WriteLineage(l Lineage) {
	if len(l) > 0 {
		w.file.Aux(lineageProperty, l.String())
	}
}

// WriteSlots marks the file as a partial snapshot that covers the given slots. It does nothing if slots is nil, and
// must be called before WriteLibraries and Add.
func (w *Writer) WriteSlots(slots *SlotSet) {
	if slots != nil {
		w.file.Aux(slotsProperty, slots.String())
	}
}

// WriteLibraries writes the source code of the function libraries. It must be called before Add.
func (w *Writer) WriteLibraries(codes []string) { w.file.Libraries(codes) }

// Keys returns the number of keys written.
func (w *Writer) Keys() int { return w.keys }

// Add writes all keys of a keyspace, which must not change during the call. It stops early if ctx is done.
func (w *Writer) Add(ctx context.Context, ks *keyspace.Keyspace) error {
	if definitions.StampOf(ks.Definitions()).Compare(definitions.StampOf(w.Definitions)) > 0 {
		w.Definitions = ks.Definitions()
	}
	first, count, _ := ks.Params()
	end := uint64(first+count) << data.ScanBits
	for db := range keyspace.Databases {
		if ks.Len(db) == 0 {
			continue
		}
		w.file.Database(db, ks.Len(db), ks.Volatile(db))
		for pos := uint64(0); pos < end; {
			if err := context.Cause(ctx); err != nil {
				return err
			}
			w.refs = w.refs[:0]
			pos = ks.Scan(db, pos, scanBatch, func(r data.Ref) { w.refs = append(w.refs, r) })
			for _, r := range w.refs {
				if w.Include != nil && !w.Include(db, ks.Arena.Key(r)) {
					continue
				}
				if err := w.writeKey(ks, r); err != nil {
					return err
				}
			}
		}
		if err := w.flush(); err != nil {
			return err
		}
	}
	return nil
}

func (w *Writer) writeKey(ks *keyspace.Keyspace, r data.Ref) error {
	var rest *rdb.Cursor
	w.chunk, rest = w.encoder.Begin(w.chunk, ks, r)
	if err := w.encoder.Err(); err != nil {
		return err
	}
	w.keys++
	for hasMore := rest != nil; hasMore || len(w.chunk) >= maxChunk; {
		if err := w.flush(); err != nil {
			return err
		}
		if hasMore {
			w.chunk, hasMore = w.encoder.More(w.chunk, rest, maxChunk)
		}
	}
	return nil
}

func (w *Writer) flush() error {
	_, err := w.file.Write(w.chunk)
	w.chunk = w.chunk[:0]
	if w.AfterChunk != nil {
		w.AfterChunk()
	}
	return err
}

// Version returns the RDB version that the keys so far and MinVersion require.
func (w *Writer) Version() int { return max(w.encoder.Version(), w.MinVersion) }

// Modules returns the modules that the keys so far require.
func (w *Writer) Modules() command.ModuleSet { return w.encoder.Modules() }

// Close writes the end of the RDB file.
func (w *Writer) Close() error {
	w.file.Definitions(w.Definitions)
	return w.file.Close(w.Version())
}
