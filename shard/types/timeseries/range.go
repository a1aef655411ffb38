package timeseries

import (
	"encoding/binary"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/aggregate"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// RangeFlags modify how a Range is read.
type RangeFlags uint8

// The flags of a request.
const (
	Reverse RangeFlags = 1 << iota
	RESP3              // The rows are in RESP3 instead of RESP2.
	Binary             // The rows are encoded samples, and have only their first value.
)

// RangeStep is the name of the step that reads one slice of a range: ~tsrange <key> <request> <latest> <cursor>. The
// request comes from Range.AppendRequest, and latest is as for ~tsget. The cursor is empty for the first slice. The
// reply is an error, or the input of ParseRangeSlice.
const RangeStep = "~tsrange"

var stepRangeSpec = step(872, RangeStep, 5, command.ReadOnly)

// AppendRequest appends a request for a slice that takes about as long as writing the given number of values.
func (r *Range) AppendRequest(dst []byte, flags RangeFlags, values int) []byte {
	dst = appendStruct(appendInt(append(dst, byte(flags)), int64(values)), &r.rangeScalars)
	dst = append(dst, byte(len(r.Funcs)))
	for _, f := range r.Funcs {
		dst = append(dst, byte(f))
	}
	for _, t := range r.times {
		dst = appendInt(dst, t)
	}
	return dst
}

func (s *rangeScan) readRequest(in fields) {
	s.flags, s.maxWork = RangeFlags(in.byte()), int(max(in.int(), 1))*samplesPerElement
	in.readStruct(&s.rangeScalars)
	for _, f := range in.next(int(in.byte())) {
		s.Funcs = append(s.Funcs, aggregate.Func(f))
	}
	for len(in) > 0 {
		s.times = append(s.times, in.int())
	}
	s.reverse, s.weighted = s.flags&Reverse != 0, slices.Contains(s.Funcs, aggregate.TWA)
}

// appendStruct appends a value of a type that encoding/binary supports.
func appendStruct(dst []byte, value any) []byte {
	dst, err := binary.Append(dst, binary.LittleEndian, value)
	if err != nil {
		panic(err)
	}
	return dst
}

func (f *fields) readStruct(value any) {
	n, err := binary.Decode(*f, binary.LittleEndian, value)
	if err != nil {
		panic(err)
	}
	f.next(n)
}

// sliceHeaderBytes is the size of a slice's header: a zero that distinguishes it from an error, the number of rows, and
// their size. The rows and the cursor follow.
const sliceHeaderBytes = 1 + 8 + 8

// ParseRangeSlice returns the n rows in a reply of RangeStep, and the cursor, which is empty after the last slice.
func ParseRangeSlice(resp []byte) (n int, rows, cursor []byte) {
	in := fields(resp[1:])
	n = int(in.int())
	size := in.int()
	return n, in[:size], in[size:]
}

func stepRange(c *engine.Ctx) {
	series, ok := find(c)
	if !ok {
		return
	}
	s := rangeScan{c: c, series: series, out: reply.Writer{Buf: c.Out.Buf, Proto: reply.RESP2}}
	s.readRequest(c.Args[2])
	s.start(c.Args[4])
	if s.flags&RESP3 != 0 {
		s.out.Proto = reply.RESP3
	}
	start, allowed := len(c.Out.Buf), s.Remaining
	s.out.Buf = append(s.out.Buf, make([]byte, sliceHeaderBytes)...)
	finished := s.run(c.Args[3])
	switch {
	case c.Engine().Abandoned():
	case s.err != "":
		c.Out.Error(s.err)
	default:
		c.Out.Buf = s.out.Buf
		slice := c.Out.Buf[start:]
		appendInt(appendInt(slice[:1], allowed-s.Remaining), int64(len(slice)-sliceHeaderBytes))
		if !finished {
			c.Out.Buf = appendStruct(appendStruct(c.Out.Buf, &s.rangeCursor), s.accumulators)
		}
	}
}
