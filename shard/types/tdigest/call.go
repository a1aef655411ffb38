package tdigest

import (
	"math"

	"github.com/troupedb/troupe/shard/data/centroid"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/sketch"
)

// sortWork is the work of sorting one centroid or of searching for one, in the elements of engine.Ctx.ExceedsBudget.
const sortWork = 8

// scannedPerWork is how many sorted centroids TDIGEST.TRIMMED_MEAN reads in the time of one such element.
const scannedPerWork = 16

// scratch holds the buffers that commands reuse.
type scratch struct {
	numbers      []float64
	distribution centroid.Distribution
}

// maxScratchLen is the number of arguments or centroids up to which a buffer stays within engine.MaxScratchBytes.
const maxScratchLen = engine.MaxScratchBytes / 32

// scratchFor returns buffers for n arguments or centroids.
func scratchFor(c *engine.Ctx, n int) *scratch {
	if n > maxScratchLen {
		return &scratch{}
	}
	return engine.Scratch[scratch](c)
}

// parser parses one argument, or returns the error for it.
type parser func(arg []byte) (float64, reply.Error)

// anyFloat returns a parser that accepts every number.
func anyFloat(malformed reply.Error) parser { return floatIn(math.Inf(-1), math.Inf(1), malformed, "") }

// floatIn returns a parser that accepts the numbers from low to high.
func floatIn(low, high float64, malformed, outOfRange reply.Error) parser {
	return func(arg []byte) (float64, reply.Error) {
		switch x, ok := num.ParseFloat(arg); {
		case !ok:
			return 0, malformed
		case x < low || x > high:
			return 0, outOfRange
		default:
			return x, ""
		}
	}
}

// openWithNumbers looks up the digest and parses the arguments after the key. If ok is false, it has written an error.
func openWithNumbers(c *engine.Ctx, parse parser) (v keyspace.ByteValue, numbers []float64, ok bool) {
	v, ok = sketch.Open(c, Kind, ErrNoKey)
	if !ok {
		return v, nil, false
	}
	s := scratchFor(c, len(c.Args))
	s.numbers = s.numbers[:0]
	for _, arg := range c.Args[2:] {
		x, err := parse(arg)
		if err != "" {
			c.Out.Error(err)
			return v, nil, false
		}
		s.numbers = append(s.numbers, x)
	}
	return v, s.numbers, true
}

// sorted is the cached distribution of the digest that has the given header.
type sorted struct {
	header [centroid.HeaderBytes]byte
	centroid.Distribution
}

// maxUncachedLen is the number of centroids up to which sorting them is about as fast as the cache.
const maxUncachedLen = 8

// distribution compresses a copy of the digest, because a read must not change it. The copy is cached until the digest
// changes, so it must not be modified. If the result is nil, the handler must return; see sketch.MayWork.
func distribution(c *engine.Ctx, val []byte) *centroid.Distribution {
	header := [centroid.HeaderBytes]byte(val)
	if s, ok := c.Cached().(*sorted); ok && s.header == header {
		if !sketch.MayWork(c, s.Len/scannedPerWork+len(c.Args)*sortWork) {
			return nil
		}
		return &s.Distribution
	}
	n := centroid.DecodeHeader(val).Len
	if !sketch.MayWork(c, (n+len(c.Args))*sortWork) {
		return nil
	}
	d := &scratchFor(c, n).distribution
	d.Load(val)
	if n > maxUncachedLen {
		clone, bytes := d.Clone()
		c.Cache(&sorted{header, clone}, bytes)
	}
	return d
}

// query returns a handler that replies with an array, for which answer writes one element for each argument.
func query(parse parser, answer func(out *reply.Writer, d *centroid.Distribution, x float64)) engine.Handler {
	return func(c *engine.Ctx) {
		v, numbers, ok := openWithNumbers(c, parse)
		if !ok {
			return
		}
		if d := distribution(c, v.Bytes()); d != nil {
			c.Out.Array(len(numbers))
			for _, x := range numbers {
				answer(c.Out, d, x)
			}
		}
	}
}
