package hll

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"
)

// TestModel verifies that a sketch has the same registers and count as a plain array, in either encoding.
func TestModel(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		limit := rapid.SampledFrom([]int{0, 40, 300, 3000, 1 << 20}).Draw(rt, "limit")
		e := Edit{Bytes: New(), SparseLimit: limit}
		var model unpacked
		baseIndex := rapid.IntRange(0, registers-200).Draw(rt, "baseIndex")
		for range rapid.IntRange(0, 400).Draw(rt, "steps") {
			index := baseIndex + rapid.IntRange(0, 199).Draw(rt, "index")
			value := uint8(rapid.SampledFrom([]int{1, 1, 2, 3, 32, 33, 51}).Draw(rt, "value"))
			changed, err := e.Set(index, value)
			if err != nil || changed != (model.Values[index] < value) {
				rt.Fatalf("Set(%d, %d) with old value %d: changed %t, error %v",
					index, value, model.Values[index], changed, err)
			}
			model.Values[index] = max(model.Values[index], value)
		}
		if !Valid(e.Bytes) || !IsDense(e.Bytes) && len(e.Bytes) > max(limit, len(New())) {
			rt.Fatalf("sketch of %d bytes is invalid or exceeds the sparse limit", len(e.Bytes))
		}
		checkRegisters(rt, e.Bytes, &model)
		dense, err := ToDense(e.Bytes)
		if err != nil {
			rt.Fatal(err)
		}
		checkRegisters(rt, dense, &model)
		model.Dense = IsDense(e.Bytes)
		checkRegisters(rt, model.Sketch(), &model)
		merged := Edit{Bytes: New(), SparseLimit: limit}
		if err := merged.Merge(model.Sketch()); err != nil {
			rt.Fatal(err)
		}
		checkRegisters(rt, merged.Bytes, &model)
	})
}

func checkRegisters(rt *rapid.T, h []byte, model *unpacked) {
	rt.Helper()
	var got unpacked
	if err := got.Add(h); err != nil || got.Values != model.Values {
		rt.Fatalf("registers differ from the model (error %v)", err)
	}
	if n, err := Count(h); err != nil || n != model.Count() {
		rt.Fatalf("Count = %d, want %d (error %v)", n, model.Count(), err)
	}
}

// TestCorruptSketch verifies that arbitrary bytes after a valid header never cause a panic, and that an Edit does not
// modify the caller's bytes.
func TestCorruptSketch(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		h := append(New()[:headerSize], rapid.SliceOfN(rapid.Byte(), 0, 40).Draw(rt, "runs")...)
		if rapid.Bool().Draw(rt, "dense") {
			h = bytes.Repeat(h[headerSize:], DenseSize/max(1, len(h)-headerSize)+1)
			h = append(append(New()[:encodingAt], make([]byte, headerSize-encodingAt)...), h...)
			h = append(h, make([]byte, DenseSize)...)[:DenseSize]
		}
		prev := bytes.Clone(h)
		_, countErr := Count(h)
		_, denseErr := ToDense(h)
		var union Union
		if rapid.Bool().Draw(rt, "second") {
			_ = union.Add(New())
		}
		if err := union.Add(h); (err != nil) != (countErr != nil) || (err != nil) != (denseErr != nil) {
			rt.Fatalf("Add, Count and ToDense disagree about corruption: %v, %v, %v", err, countErr, denseErr)
		}
		Describe(h)
		e := Edit{Bytes: h, SparseLimit: 3000}
		for range 20 {
			_, _ = e.Set(rapid.IntRange(0, registers-1).Draw(rt, "index"),
				uint8(rapid.IntRange(1, maxCount).Draw(rt, "value")))
		}
		if !bytes.Equal(h, prev) {
			rt.Fatal("Edit modified the caller's bytes")
		}
	})
}

func TestSelfTest(t *testing.T) {
	for seed := range uint64(3) {
		if err := SelfTest(seed); err != nil {
			t.Error(err)
		}
	}
}
