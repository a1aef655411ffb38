package timeseries

import (
	"math"
	"unsafe"

	"github.com/troupedb/troupe/shard/data/gorilla"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// rdbReader reads one series. It derives the state of each chunk from its samples, and splits those that are too large.
type rdbReader struct {
	*codec.Decoder
	settings
	chunk     gorilla.Chunk // the samples that have not been put yet, if its count is not 0
	previous  int64         // the timestamp of the latest sample, or -1
	name, val []byte
}

// The versions that have changed the format. The module's releases 1.0, 1.2, 1.4, 1.6, 1.8, 1.12 and 8.6 write the
// versions 0, 1, 2, 5, 7, 8 and 9.
const (
	withEncoding        = 1
	withChunks          = 2 // also the last sample and the source; until then, a chunk's size is in samples
	withDuplicatePolicy = 3 // also "is empty" in the state of first, last, sum and count
	withOverflow        = 4
	withAlignment       = 6 // also drops a string from the state of min, max and range
	withBareValues      = 7 // only first keeps "is empty"
	withIgnore          = 8
	withNaN             = 9 // adds "has samples"
)

// has reports whether the value has at least the given version.
func (r *rdbReader) has(version int) bool { return int(r.ModuleVersion) >= version }

// numberSince reads a number that was added in the given version, or returns the default for an earlier one.
func (r *rdbReader) numberSince(version int, byDefault uint64) uint64 {
	if !r.has(version) {
		return byDefault
	}
	return r.ModuleNumber()
}

func readRDB(d *codec.Decoder) {
	if d.ModuleVersion > moduleVersion {
		d.FailModuleVersion()
		return
	}
	r := rdbReader{Decoder: d, previous: -1}
	d.Open()
	r.readSettings()
	r.readLabels()
	r.readRules()
	for count := d.ModuleNumber(); count > 0 && d.Err() == nil; count-- {
		switch {
		case !r.has(withChunks):
			r.readSample()
		case r.uncompressed:
			r.endChunk()
			r.readUncompressed()
		default:
			r.endChunk()
			r.readCompressed()
		}
	}
	r.endChunk()
	if d.Length() != codec.ModuleEnd {
		d.Fail("unexpected items after a time series")
	}
}

// number reads a number that must not exceed limit. After an error it returns 0.
func (r *rdbReader) number(what string, limit int64) int64 {
	n := r.ModuleNumber()
	if n > uint64(limit) {
		r.Fail("invalid %s %d in a time series", what, n)
		return 0
	}
	return int64(n)
}

// skip reads n numbers that follow from the samples.
func (r *rdbReader) skip(n int) {
	for range n {
		r.ModuleNumber()
	}
}

// put stores a part that needs the given memory in addition to its value.
func (r *rdbReader) put(name, val []byte, overhead int) {
	if r.Charge(len(val), len(val)+overhead) {
		r.Put(name, val)
	}
}

func (r *rdbReader) readSettings() {
	r.ModuleText() // the key
	r.retention = r.number("retention", math.MaxInt64)
	size := r.ModuleNumber()
	r.uncompressed = r.numberSince(withEncoding, rdbUncompressed)&rdbUncompressed != 0
	if r.has(withChunks) {
		r.skip(1)
		r.ModuleDouble() // the last value
		r.skip(1)
	} else {
		size *= SampleBytes
	}
	// Early releases of the module accepted any size.
	r.chunkSize = int32(min(max(size, MinChunkSize), MaxChunkSize))
	if r.has(withDuplicatePolicy) {
		r.duplicates = duplicatePolicy(r.number("duplicate policy", int64(keepSum)))
	}
	hasSource := r.numberSince(withChunks, 0) != 0
	if hasSource {
		r.put(sourceName, r.linkedKey(), 0)
	}
	if r.has(withIgnore) {
		r.ignoreTime, r.ignoreValue = int64(r.ModuleNumber()), r.ModuleDouble()
	}
	if !r.valid() {
		r.Fail("a time series has invalid options")
	}
	r.put(settingsName, r.settings.append(nil), int(unsafe.Sizeof(Series{})))
}

// linkedKey reads the key of a rule's other end.
func (r *rdbReader) linkedKey() []byte {
	key := r.ModuleText()
	if max(len(key), len(r.Name)) > MaxLinkBytes {
		r.Fail("a key of a compaction rule exceeds %d bytes", MaxLinkBytes)
	}
	return key
}

func (r *rdbReader) readLabels() {
	var labels []Label
	size := 0
	for count := r.number("number of labels", maxLabels); count > 0 && r.Err() == nil; count-- {
		name := string(r.ModuleText())
		labels = append(labels, Label{Name: name, Value: string(r.ModuleText())})
		size += labelsBytes(labels[len(labels)-1:])
		if size > maxLabelsBytes {
			r.Fail("the labels of a time series exceed %d bytes", maxLabelsBytes)
		}
	}
	if len(labels) > 0 {
		r.put(labelsName, appendLabels(nil, labels), size)
	}
}

// readSample reads one sample of a version without chunks.
func (r *rdbReader) readSample() {
	if r.sizeOf(&r.chunk.State) >= r.fullSize() {
		r.endChunk()
	}
	r.add(gorilla.Sample{Time: int64(r.ModuleNumber()), Value: r.ModuleDouble()})
}

func (r *rdbReader) readUncompressed() {
	r.skip(1)
	count, size, in := r.ModuleNumber(), r.ModuleNumber(), fields(r.ModuleText())
	if size != uint64(len(in)) || count > size/SampleBytes {
		r.failChunk()
	}
	for ; count > 0 && r.Err() == nil; count-- {
		r.add(in.sample())
	}
}

func (r *rdbReader) readCompressed() {
	size, count, bits := r.ModuleNumber(), r.ModuleNumber(), r.number("length of a chunk", math.MaxInt32)
	in := gorilla.NewChunk(gorilla.Sample{Value: math.Float64frombits(r.ModuleNumber()), Time: int64(r.ModuleNumber())})
	st := in.State
	r.skip(5)
	in.Bits, in.Last.Time, in.Data = int32(bits), math.MaxInt64, r.ModuleText()
	if size != uint64(len(in.Data)) || in.Bytes() > len(in.Data) {
		r.failChunk()
	}
	if count == 0 || r.Err() != nil {
		return
	}
	r.add(in.First)
	if in.Bytes() <= maxChunkBytes {
		for uint64(st.Count) < count && in.Next(&st, math.MaxInt64) {
		}
		r.chunk.Data, r.previous = append(r.chunk.Data[:0], in.Data[:st.Bytes()]...), st.Last.Time
		r.chunk.Truncate(st)
	} else if r.Charge(int(min(count, uint64(bits)))*encodingCost, 0) {
		for uint64(st.Count) < count && r.Err() == nil && in.Next(&st, math.MaxInt64) {
			r.add(st.Last)
		}
	}
	if uint64(st.Count) != count {
		r.failChunk()
	}
}

// encodingCost is the number of bytes of the decoder's budget that stand for the time to encode a sample again.
const encodingCost = 4

func (r *rdbReader) failChunk() { r.Fail("a time series has a corrupt chunk") }

func (r *rdbReader) add(sample gorilla.Sample) {
	if sample.Time <= r.previous {
		r.Fail("the timestamps of a time series are negative or out of order")
		return
	}
	r.previous = sample.Time
	if before := r.chunk.State; before.Count > 0 {
		r.chunk.Add(sample)
		if r.sizeOf(&r.chunk.State) <= maxChunkBytes {
			return
		}
		r.chunk.Truncate(before)
		r.endChunk()
	}
	buf := r.chunk.Data[:0]
	r.chunk = gorilla.NewChunk(sample)
	r.chunk.Data = buf
}

func (r *rdbReader) endChunk() {
	if r.chunk.Count > 0 {
		r.name, r.val = appendPartName(r.name[:0], chunkPart, r.chunk.First.Time), appendChunk(r.val[:0], &r.chunk)
		r.put(r.name, r.val, chunkOverhead)
		r.chunk.Count = 0
	}
}
