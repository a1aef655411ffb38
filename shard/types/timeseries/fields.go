package timeseries

import (
	"encoding/binary"
	"math"

	"github.com/troupedb/troupe/shard/data/gorilla"
)

// Parts and the arguments of steps consist of little-endian fields of fixed sizes.

func appendInt(dst []byte, n int64) []byte { return binary.LittleEndian.AppendUint64(dst, uint64(n)) }

func appendFloat(dst []byte, f float64) []byte { return appendInt(dst, int64(math.Float64bits(f))) }

func flag(set bool) byte {
	if set {
		return 1
	}
	return 0
}

// SampleBytes is the length of an encoded sample.
const SampleBytes = 16

// AppendSample appends the encoding of a sample, which is also that of an uncompressed chunk in an RDB file.
func AppendSample(dst []byte, s gorilla.Sample) []byte {
	return appendFloat(appendInt(dst, s.Time), s.Value)
}

// DecodeSample returns the sample with which b begins.
func DecodeSample(b []byte) gorilla.Sample {
	in := fields(b)
	return in.sample()
}

// fields holds the fields that have not been read yet. The caller must have checked their length.
type fields []byte

func (f *fields) next(n int) (field []byte) {
	field, *f = (*f)[:n], (*f)[n:]
	return field
}

func (f *fields) byte() byte             { return f.next(1)[0] }
func (f *fields) int32() int32           { return int32(binary.LittleEndian.Uint32(f.next(4))) }
func (f *fields) int() int64             { return int64(binary.LittleEndian.Uint64(f.next(8))) }
func (f *fields) float() float64         { return math.Float64frombits(uint64(f.int())) }
func (f *fields) sample() gorilla.Sample { return gorilla.Sample{Time: f.int(), Value: f.float()} }
