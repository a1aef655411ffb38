package upstream

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/gateway/resp/client"
)

const (
	// pageVectors is smaller than pageElements, because a vector can have several kilobytes.
	pageVectors = 64
	// vectorTolerance is the allowed difference between the components of two normalized vectors, and the relative one
	// between their norms. Each server applies REDUCE by itself, and the rounding depends on the processor.
	vectorTolerance = 1e-4
)

func (p probe) vectorRequests() (requests []request) {
	if p.kind == probeVectorSet {
		return []request{{"VCARD", p.key}, {"VRANGE", p.key, cmp.Or(p.cursor, "-"), "+", itoa(pageVectors)}}
	}
	for _, name := range p.fields {
		requests = append(requests, request{"VEMB", p.key, name, "RAW"}, request{"VGETATTR", p.key, name})
	}
	return requests
}

// vectorProbes returns the probes for the elements in a page of VRANGE, and for the next page.
func (p probe) vectorProbes(sourceReply []client.Value) []probe {
	elements := probe{kind: probeVectors, key: p.key}
	for _, name := range sourceReply[1].Elems {
		elements.fields = append(elements.fields, string(name.Text))
	}
	p.offset, p.length = p.offset+pageVectors, cmp.Or(p.length, replyInt(sourceReply[0]))
	switch {
	case len(elements.fields) == 0:
		return nil
	case len(elements.fields) < pageVectors || p.offset >= p.length:
		return []probe{elements}
	}
	p.cursor = "(" + elements.fields[pageVectors-1]
	return []probe{elements, p}
}

// sameVectorOrAttributes compares two replies to VEMB RAW or to VGETATTR. Redis keeps empty attributes only until it
// saves the set, so they equal none.
func sameVectorOrAttributes(a, b client.Value) bool {
	if len(a.Elems) < 3 || len(a.Elems) != len(b.Elems) {
		return a.Kind == b.Kind && len(a.Elems) == len(b.Elems) && bytes.Equal(a.Text, b.Text)
	}
	return sameReply(a.Elems[0], b.Elems[0]) &&
		sameComponents(string(a.Elems[0].Text), a.Elems[1].Text, b.Elems[1].Text) &&
		slices.EqualFunc(a.Elems[2:], b.Elems[2:], func(a, b client.Value) bool {
			x, errX := strconv.ParseFloat(string(a.Text), 64)
			y, errY := strconv.ParseFloat(string(b.Text), 64)
			return sameReply(a, b) || errX == nil && errY == nil && math.Abs(x-y) <= vectorTolerance*min(x, y)
		})
}

// sameComponents allows for a quantized component that was rounded the other way.
func sameComponents(quantization string, a, b []byte) bool {
	switch {
	case bytes.Equal(a, b):
		return true
	case quantization == "int8":
		return slices.EqualFunc(a, b, func(x, y byte) bool { return math.Abs(float64(int8(x))-float64(int8(y))) <= 1 })
	case quantization == "f32" && len(a) == len(b) && len(a)%4 == 0:
		number := func(b []byte) float64 { return float64(math.Float32frombits(binary.LittleEndian.Uint32(b))) }
		return slices.EqualFunc(slices.Collect(slices.Chunk(a, 4)), slices.Collect(slices.Chunk(b, 4)),
			func(x, y []byte) bool { return math.Abs(number(x)-number(y)) <= vectorTolerance })
	}
	return false
}
