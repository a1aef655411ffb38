package gorilla

import (
	"bytes"
	"encoding/hex"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

func chunkOf(samples ...Sample) Chunk {
	c := NewChunk(samples[0])
	for _, s := range samples[1:] {
		c.Add(s)
	}
	return c
}

// TestLayout compares a chunk with the one in a DUMP payload of RedisTimeSeries 8.8.
func TestLayout(t *testing.T) {
	c := chunkOf(Sample{10, 1.5}, Sample{20, 2.5}, Sample{31, 2.5})
	want := State{Last: Sample{31, 2.5}, Interval: 11, Count: 3, Bits: 41, Leading: 1, Trailing: 50}
	if c.State != want || hex.EncodeToString(c.Data) != "a903f3ff0b00" {
		t.Errorf("got %+v, %x", c.State, c.Data)
	}
}

func sameBits(a, b Sample) bool {
	return a.Time == b.Time && math.Float64bits(a.Value) == math.Float64bits(b.Value)
}

func TestRoundTrip(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		samples := []Sample{{r.Int64N(3), 0}}
		for i := range 1 + r.IntN(50) {
			value := math.Float64bits(samples[i].Value) ^ r.Uint64()>>r.IntN(70)<<r.IntN(70)
			time := samples[i].Time + 1 + r.Int64N(1<<r.IntN(50))
			samples = append(samples, Sample{time, math.Float64frombits(value)})
		}
		samples = append(samples, Sample{math.MaxInt64, math.NaN()})
		c, cut := chunkOf(samples...), 1+r.IntN(len(samples)-1)
		got := c.AppendSamples(nil, 0, math.MaxInt64)
		if !c.Plausible(c.First.Time, len(c.Data)) || !slices.EqualFunc(got, samples, sameBits) {
			t.Fatalf("got %v, want %v", got, samples)
		}
		st, rest := c.Split(samples[cut].Time, nil)
		offset, tail := c.Resume(&st, nil)
		for _, s := range rest {
			tail = st.Append(tail, s)
		}
		if !bytes.Equal(tail, c.Data[offset:]) {
			t.Fatalf("resuming %v at %d gives other bytes", samples, cut)
		}
	}
}

func FuzzCorruptData(f *testing.F) {
	f.Add(bytes.Repeat([]byte{0xfd}, 40), int64(1000))
	f.Add(chunkOf(Sample{0, 1}, Sample{5, 2}, Sample{10, 3}).Data, int64(7))
	f.Fuzz(func(t *testing.T, data []byte, last int64) {
		c := NewChunk(Sample{})
		c.Data, c.Bits, c.Last.Time = data, int32(8*len(data)), max(last, 0)
		previous := int64(-1)
		for _, s := range c.AppendSamples(nil, 0, math.MaxInt64) {
			if s.Time <= previous || s.Time > c.Last.Time {
				t.Fatalf("%d follows %d", s.Time, previous)
			}
			previous = s.Time
		}
	})
}
