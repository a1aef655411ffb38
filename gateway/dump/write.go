package dump

import (
	"context"
	"io"
	"strconv"
	"time"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/rdb"
)

const (
	// scanBatch is how many keys are looked up at a time, and maxPiece about how many bytes are written at once.
	scanBatch = 128
	maxPiece  = 64 << 10
)

// Writer writes the keys of keyspaces to an RDB file.
type Writer struct {
	file    *rdb.Writer
	encoder rdb.Encoder
	piece   []byte
	refs    []data.Ref
	keys    int
	// Rest, if not nil, is called after each piece.
	Rest func()
}

// NewWriter begins a file with what Redis says of itself, and its version.
func NewWriter(out io.Writer, version string, compress bool) *Writer {
	w := &Writer{file: rdb.NewWriter(out), encoder: rdb.Encoder{NoCompression: !compress}}
	w.file.Aux("redis-ver", version)
	w.file.Aux("redis-bits", strconv.Itoa(strconv.IntSize))
	w.file.Aux("ctime", strconv.FormatInt(time.Now().Unix(), 10))
	w.file.Aux("aof-base", "0")
	return w
}

// Lineage records the lineage of the data, unless it is empty. It must be called before Libraries and Add.
func (w *Writer) Lineage(l Lineage) {
	if len(l) > 0 {
		w.file.Aux(lineageProperty, l.String())
	}
}

// Libraries writes the code of libraries of functions. It must be called before Add.
func (w *Writer) Libraries(codes []string) { w.file.Libraries(codes) }

// Keys returns how many keys were written.
func (w *Writer) Keys() int { return w.keys }

// Add writes all keys of a keyspace, which must not change meanwhile, unless ctx ends.
func (w *Writer) Add(ctx context.Context, ks *keyspace.Keyspace) error {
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
				if err := w.key(ks, r); err != nil {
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

func (w *Writer) key(ks *keyspace.Keyspace, r data.Ref) error {
	var rest *rdb.Cursor
	w.piece, rest = w.encoder.Begin(w.piece, ks, r)
	w.keys++
	for more := rest != nil; more || len(w.piece) >= maxPiece; {
		if err := w.flush(); err != nil {
			return err
		}
		if more {
			w.piece, more = w.encoder.More(w.piece, rest, maxPiece)
		}
	}
	return nil
}

func (w *Writer) flush() error {
	_, err := w.file.Write(w.piece)
	w.piece = w.piece[:0]
	if w.Rest != nil {
		w.Rest()
	}
	return err
}

// Close ends the file.
func (w *Writer) Close() error { return w.file.Close() }
