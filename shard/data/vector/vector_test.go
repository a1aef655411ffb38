package vector

import (
	"math"
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/data/rng"
)

func randomValues(r *rng.Rand, n int) []float32 {
	values := make([]float32, n)
	for i := range values {
		values[i] = float32(r.Float64()*2 - 1)
	}
	return values
}

// TestDistance covers every remainder that the blocks of the assembly functions can leave.
func TestDistance(t *testing.T) {
	r := rng.New(1)
	for dim := 1; dim <= 200; dim++ {
		a, b := randomValues(r, dim), randomValues(r, dim)
		var ab, aa, bb, differentSigns float64
		for i := range a {
			ab, aa, bb = ab+float64(a[i]*b[i]), aa+float64(a[i]*a[i]), bb+float64(b[i]*b[i])
			if a[i]*b[i] < 0 {
				differentSigns++
			}
		}
		cosine := 1 - ab/math.Sqrt(aa*bb)
		for quantization, want := range map[Quantization]struct{ distance, tolerance float64 }{
			Float32: {cosine, 1e-6}, Int8: {cosine, 1e-2}, Binary: {2 * differentSigns / float64(dim), 1e-6},
		} {
			s := Space{quantization, dim}
			got := s.Distance(s.Encode(slices.Clone(a)), s.Encode(slices.Clone(b)))
			if math.Abs(float64(got)-want.distance) > want.tolerance {
				t.Errorf("%v: the distance is %g, want %g", s, got, want.distance)
			}
		}
		x, y := AppendFloats(nil, a), AppendFloats(nil, b)
		if got, want := dotInt8(x[:dim], y[:dim]), portableDotInt8(x[:dim], y[:dim]); got != want {
			t.Errorf("the dot product of %d bytes is %d, want %d", dim, got, want)
		}
	}
}

func TestLargestDotProduct(t *testing.T) {
	x := slices.Repeat([]byte{0x80}, MaxDim)
	if got := dotInt8(x, x); got != 128*128*MaxDim {
		t.Errorf("got %d, want %d", got, 128*128*MaxDim)
	}
}

func TestDistanceIsAlwaysOrdered(t *testing.T) {
	special := []float32{0, 1, math.MaxFloat32, 1e-45, float32(math.Inf(-1)), float32(math.NaN())}
	for quantization := range Binary + 1 {
		s := Space{quantization, 2}
		for _, a := range special {
			for _, b := range special {
				d := s.Distance(s.Encode([]float32{a, b}), s.Encode([]float32{b, -a}))
				if math.Signbit(float64(d)) || !(d <= MaxDistance) {
					t.Errorf("%v: %g and %g give the distance %g", s, a, b, d)
				}
			}
		}
	}
}

func TestProjection(t *testing.T) {
	if got, want := NewProjection(4, 3).Apply([]float32{1, 2, 3, 4}), []float32{5, -1, -2}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
