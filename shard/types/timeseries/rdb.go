package timeseries

import (
	"math"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// Redis stores a series as the value of a module. The format was determined from the RDB files and DUMP payloads of
// RedisTimeSeries 8.8. Every item is a tagged number, double or string; see codec.ModuleNumber.
//
//	series        key · retention · chunk size · encoding · last timestamp · last value · samples · duplicate policy ·
//	              has source · [source] · ignored time · ignored value · count · label … · count · rule … ·
//	              count · chunk …
//	compressed    size · samples · bits · first value · first timestamp · last timestamp · interval · last value ·
//	              leading · trailing · data
//	uncompressed  first timestamp · samples · size · data
//
// The data of a chunk is padded to its size. A series has at least one chunk, which may be empty.
const (
	moduleVersion = 9

	rdbUncompressed, rdbCompressed = 1, 2
)

var rdbCodec = codec.Codec{
	Formats: []codec.Format{
		{Type: codec.TypeModule, Module: typeName, Version: codec.FirstWithModules, Read: readRDB},
	},
	TypeOf:    codec.Always(codec.TypeModule),
	Write:     writeRDB,
	WriteMore: writeRDBChunks,
}

// rdbWriter appends items to out.
type rdbWriter struct {
	encoder *codec.Encoder
	out     []byte
}

func (w *rdbWriter) numbers(numbers ...int64) {
	for _, n := range numbers {
		w.out = codec.AppendModuleNumber(w.out, uint64(n))
	}
}

func (w *rdbWriter) doubles(values ...float64) {
	for _, value := range values {
		w.out = appendFloat(append(w.out, codec.ModuleDouble), value)
	}
}

func (w *rdbWriter) text(b []byte) { w.out = w.encoder.ModuleText(w.out, b) }

func writeRDB(e *codec.Encoder, dst []byte, ks *keyspace.Keyspace, r data.Ref) (out []byte, more bool) {
	s, w := ks.Object(r).(*Series), rdbWriter{e, codec.AppendModuleID(dst, typeName, moduleVersion)}
	encoding := int64(rdbCompressed)
	if s.uncompressed {
		encoding = rdbUncompressed
	}
	last, _ := s.Last()
	w.text(ks.Arena.Key(r))
	w.numbers(s.retention, int64(s.chunkSize), encoding, last.Time)
	w.doubles(last.Value)
	w.numbers(s.stored, int64(s.duplicates))
	source, rules := s.source, s.rules
	if !e.File {
		source, rules = nil, nil
	}
	w.numbers(int64(flag(source != nil)))
	if source != nil {
		w.text(source)
	}
	w.numbers(s.ignoreTime)
	w.doubles(s.ignoreValue)
	w.numbers(int64(len(s.Labels())))
	for _, l := range s.Labels() {
		w.text([]byte(l.Name))
		w.text([]byte(l.Value))
	}
	w.numbers(int64(len(rules)))
	for _, r := range rules {
		w.rule(r)
	}
	w.numbers(int64(max(1, s.chunks.Len())))
	if s.last == nil {
		empty := gorilla.NewChunk(gorilla.Sample{})
		empty.Count = 0
		w.chunk(s, &empty)
	}
	return w.out, true
}

// writeRDBChunks continues a series. The cursor's position is the number of chunks that have been written.
func writeRDBChunks(e *codec.Encoder, dst []byte, cursor *codec.Cursor, end int) (out []byte, more bool) {
	s, w := cursor.Object.(*Series), rdbWriter{e, dst}
	for cursor.Pos < uint64(s.chunks.Len()) {
		_, c, _ := s.chunks.GetAt(int(cursor.Pos))
		w.chunk(s, c)
		cursor.Pos++
		if len(w.out) >= end {
			return w.out, true
		}
	}
	return append(w.out, codec.ModuleEnd), false
}

// chunk writes a chunk. Only the last one gets room for more samples, because padding could otherwise make the output
// far larger than the series.
func (w *rdbWriter) chunk(s *Series, c *gorilla.Chunk) {
	size := min(s.allocatedSize(c), max(MinChunkSize, s.sizeOf(&c.State)+maxPadding)&^7)
	if c == s.last || s.last == nil {
		size = s.allocatedSize(c)
	}
	padded := make([]byte, size)
	if s.uncompressed {
		samples := c.AppendSamples(nil, 0, math.MaxInt64)
		samples = samples[:min(len(samples), int(c.Count))]
		for i, sample := range samples {
			AppendSample(padded[:i*SampleBytes], sample)
		}
		w.numbers(c.First.Time, int64(len(samples)), int64(size))
	} else {
		copy(padded, c.Data)
		w.numbers(int64(size), int64(c.Count), int64(c.Bits), int64(math.Float64bits(c.First.Value)), c.First.Time,
			c.Last.Time, c.Interval, int64(math.Float64bits(c.Last.Value)), int64(c.Leading), int64(c.Trailing))
	}
	w.text(padded)
}

// maxPadding exceeds the unused bytes of a full chunk, which therefore keeps its size.
const maxPadding = 32
