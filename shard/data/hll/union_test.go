package hll

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"pgregory.net/rapid"
)

// unpacked is the model of a Union. It has one byte per register, and handles one register at a time.
type unpacked struct {
	Values [registers]uint8
	Dense  bool // at least one of the sketches was dense
}

// Add raises each register to at least its value in the sketch h.
func (r *unpacked) Add(h []byte) error {
	if IsDense(h) {
		r.Dense = true
		for i := range r.Values {
			r.Values[i] = max(r.Values[i], Register(h, i))
		}
		return nil
	}
	index := 0
	for p := headerSize; p < len(h); {
		run := runAt(h, p)
		if index+run.len > registers {
			return ErrCorrupted
		}
		if run.value > 0 {
			for i := index; i < index+run.len; i++ {
				r.Values[i] = max(r.Values[i], run.value)
			}
		}
		index += run.len
		p += run.size
	}
	if index != registers {
		return ErrCorrupted
	}
	return nil
}

// Sketch encodes the registers as a sketch, which is dense if Dense is set. A sparse result is not limited in length.
func (r *unpacked) Sketch() []byte {
	if r.Dense {
		h := make([]byte, DenseSize)
		copy(h, New()[:headerSize])
		h[encodingAt] = dense
		for i, v := range r.Values {
			SetRegister(h, i, v)
		}
		return h
	}
	h := New()[:headerSize]
	for i := 0; i < registers; {
		v, n := r.Values[i], 1
		for i+n < registers && r.Values[i+n] == v && (v == 0 || n < maxValueRun) {
			n++
		}
		if v == 0 {
			h = appendZeros(h, n)
		} else {
			h = appendValues(h, v, n)
		}
		i += n
	}
	return h
}

// Count returns the estimated cardinality of the union.
func (r *unpacked) Count() int64 {
	var histogram [64]int
	for _, v := range r.Values {
		histogram[v]++
	}
	return estimate(&histogram)
}

// mergeInto is the model of Edit.Merge.
func (r *unpacked) mergeInto(e *Edit) {
	if r.Dense {
		e.Bytes, _ = ToDense(e.Bytes)
	}
	for i, v := range r.Values {
		if v > 0 {
			_, _ = e.Set(i, v)
		}
	}
}

// drawSketch returns a sketch whose used registers are at either end or anywhere. A dense one may have any value that a
// client can forge.
func drawSketch(t *rapid.T) []byte {
	random := rand.New(rand.NewPCG(rapid.Uint64().Draw(t, "seed"), 0))
	r, values := unpacked{Dense: rapid.Bool().Draw(t, "dense")}, []int{1, 3, maxValue}
	if r.Dense {
		values = append(values, 63)
	}
	largest := rapid.SampledFrom(values).Draw(t, "largest")
	width := rapid.SampledFrom([]int{50, registers}).Draw(t, "width")
	first := rapid.SampledFrom([]int{0, registers - width}).Draw(t, "first")
	for range rapid.SampledFrom([]int{0, 1, 100, 1000, 3 * registers}).Draw(t, "updates") {
		r.Values[first+random.IntN(width)] = uint8(1 + random.IntN(largest))
	}
	return r.Sketch()
}

// TestUnion verifies that PFCOUNT's count and the bytes that PFMERGE stores are those of the model.
func TestUnion(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		union := Union{Scratch: bytes.Repeat([]byte{0xFF}, rapid.SampledFrom([]int{0, DenseSize}).Draw(t, "scratch"))}
		var model unpacked
		for range rapid.IntRange(0, 3).Draw(t, "sketches") {
			h := drawSketch(t)
			before := bytes.Clone(h)
			if union.Add(h) != nil || model.Add(h) != nil || !bytes.Equal(h, before) {
				t.Fatal("Add failed or modified its argument")
			}
			clear(h)
		}
		if union.Count() != model.Count() || !bytes.Equal(union.Sketch(), model.Sketch()) {
			t.Fatalf("the union differs from the model; the counts are %d and %d", union.Count(), model.Count())
		}
		dst := drawSketch(t)
		before := bytes.Clone(dst)
		got := Edit{Bytes: dst, SparseLimit: rapid.SampledFrom([]int{0, 300, 3000}).Draw(t, "limit")}
		want := got
		model.mergeInto(&want)
		if err := got.Merge(union.Sketch()); err != nil || !bytes.Equal(got.Bytes, want.Bytes) {
			t.Fatalf("the merged sketch differs from the model (error %v)", err)
		}
		if !bytes.Equal(dst, before) {
			t.Fatal("Merge modified the caller's bytes")
		}
	})
}
