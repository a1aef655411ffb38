package timeseries

import (
	"bytes"
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// ~tsinfo <key> <valid> [DEBUG] has the reply of TS.INFO. valid has one byte for each link in the reply of ~tslinks,
// which is 0 if that rule is void.
var stepInfoSpec = step(860, "~tsinfo", -3, command.ReadOnly|command.Nondeterministic)

// The numbers of fields in the reply, of those that DEBUG adds, and of those for each chunk.
const infoFields, debugFields, chunkFields = 14, 2, 5

func stepInfo(c *engine.Ctx) {
	s, ok := find(c)
	if !ok {
		return
	}
	count, work := infoFields, s.Work(0, s.retainedFrom(), maxEstimate)
	_, debug := options(c.Args[3:]).after("DEBUG")
	if debug {
		count, work = count+debugFields, work+s.chunks.Len()*chunkFields*2*samplesPerElement
	}
	if exceedsBudget(c, work) {
		return
	}
	w := infoWriter{c.Out}
	w.Map(count)
	first, samples := s.retained()
	last, _ := s.Last()
	w.field("totalSamples").Int(samples)
	w.field("memoryUsage").Int(s.MemBytes())
	w.field("firstTimestamp").Int(first)
	w.field("lastTimestamp").Int(last.Time)
	w.field("retentionTime").Int(s.retention)
	w.field("chunkCount").Int(int64(max(1, s.chunks.Len())))
	w.writeSettings(&s.settings)
	WriteLabels(w.field("labels"), s.Labels())
	w.writeLinks(s, c.Args[2])
	w.field("ignoreMaxTimeDiff").Int(s.ignoreTime)
	w.field("ignoreMaxValDiff").Double(s.ignoreValue)
	if debug {
		w.field("keySelfName").Bulk(c.Key.Name)
		w.writeChunks(s)
	}
}

// retained returns the first timestamp and the number of the samples that retention does not hide.
func (s *Series) retained() (first, count int64) {
	from, count := s.retainedFrom(), s.stored
	for c := range s.chunksIn(0, math.MaxInt64, false) {
		if c.First.Time >= from {
			return c.First.Time, count
		}
		hidden, rest := c.Split(from, nil)
		count -= int64(hidden.Count)
		if len(rest) > 0 {
			return rest[0].Time, count
		}
	}
	return 0, 0
}

// WriteLabels writes labels as a map in RESP3, and as an array of pairs in RESP2.
func WriteLabels(w *reply.Writer, labels []Label) {
	WriteMapHeader(w, len(labels))
	for _, l := range labels {
		if !w.Resp3() {
			w.Array(2)
		}
		w.BulkString(l.Name)
		w.BulkString(l.Value)
	}
}

type infoWriter struct{ *reply.Writer }

// field writes the name of a field, and returns the writer for its value.
func (w infoWriter) field(name string) *reply.Writer {
	w.Simple(name)
	return w.Writer
}

func (w infoWriter) writeSettings(s *settings) {
	w.field("chunkSize").Int(int64(s.chunkSize))
	if s.uncompressed {
		w.field("chunkType").Simple("uncompressed")
	} else {
		w.field("chunkType").Simple("compressed")
	}
	if s.duplicates == followConfig {
		w.field("duplicatePolicy").Null()
	} else {
		w.field("duplicatePolicy").Simple(DuplicatePolicies[s.duplicates-refuse])
	}
}

func (w infoWriter) writeLinks(s *Series, valid []byte) {
	if s.source != nil && valid[0] != 0 {
		w.field("sourceKey").Bulk(s.source)
	} else {
		w.field("sourceKey").Null()
	}
	valid = valid[len(valid)-len(s.rules):]
	if count := len(valid) - bytes.Count(valid, []byte{0}); w.Resp3() {
		w.field("rules").Map(count)
	} else {
		w.field("rules").Array(count)
	}
	for i, r := range s.rules {
		if valid[i] != 0 {
			w.writeRule(r)
		}
	}
}

func (w infoWriter) writeRule(r *rule) {
	if w.Resp3() {
		w.Bulk(r.destination)
		w.Array(3)
	} else {
		w.Array(4)
		w.Bulk(r.destination)
	}
	w.Int(r.Duration)
	w.Simple(r.Func.String())
	w.Int(r.Align)
}

// writeChunks lists the chunks. In Redis, a series without samples has one empty chunk.
func (w infoWriter) writeChunks(s *Series) {
	w.field("Chunks").Array(max(1, s.chunks.Len()))
	if s.last == nil {
		w.writeChunk(-1, -1, 0, int(s.chunkSize))
	}
	for c := range s.chunksIn(0, math.MaxInt64, false) {
		if w.Exceeded() {
			return
		}
		w.writeChunk(c.First.Time, c.Last.Time, c.Count, s.allocatedSize(c))
	}
}

func (w infoWriter) writeChunk(first, last int64, samples int32, size int) {
	w.Map(chunkFields)
	w.field("startTimestamp").Int(first)
	w.field("endTimestamp").Int(last)
	w.field("samples").Int(int64(samples))
	w.field("size").Int(int64(size))
	var perSample float32
	if samples > 0 {
		perSample = float32(size) / float32(samples)
	}
	w.field("bytesPerSample").Double(float64(perSample))
}

// allocatedSize returns the number of bytes that Redis would allocate for a chunk.
func (s *settings) allocatedSize(c *gorilla.Chunk) int {
	return (max(s.fullSize(), s.sizeOf(&c.State)) + 7) &^ 7
}
