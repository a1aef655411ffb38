package vector

import (
	"math"
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/data/rng"
)

func (f Format) encode(values ...float64) Vector {
	var blob []byte
	for _, x := range values {
		blob = f.Element.Append(blob, x)
	}
	return f.Append(nil, blob)
}

// TestFormatDistance uses small integers, which every type holds exactly. Only normalization rounds them.
func TestFormatDistance(t *testing.T) {
	r := rng.New(1)
	for e, c := range map[Element]struct{ least, tolerance float64 }{
		ElementFloat32: {-128, 1e-6}, ElementFloat64: {-128, 1e-14}, ElementFloat16: {-128, 1e-3},
		ElementBFloat16: {-128, 1e-2}, ElementInt8: {-128, 1e-6}, ElementUint8: {0, 1e-6},
	} {
		for dim := 2; dim <= 200; dim++ {
			a, b := make([]float64, dim), make([]float64, dim)
			var ab, aa, bb float64
			for i := range a {
				a[i], b[i] = c.least+math.Floor(256*r.Float64()), c.least+math.Floor(256*r.Float64())
				ab, aa, bb = ab+a[i]*b[i], aa+a[i]*a[i], bb+b[i]*b[i]
			}
			for m, want := range []float64{L2: aa + bb - 2*ab, InnerProduct: 1 - ab, Cosine: 1 - ab/math.Sqrt(aa*bb)} {
				f := Format{e, Metric(m), dim}
				x, y := f.encode(a...), f.encode(b...)
				if got := f.Distance(x, y); math.Abs(got-want) > c.tolerance || len(x) != f.Size() {
					t.Errorf("%v: vectors of %d bytes have the distance %g, want %g", f, len(x), got, want)
				}
			}
		}
	}
}

func TestExtremeDistances(t *testing.T) {
	for _, c := range []struct {
		format     Format
		a, b, want float64
	}{
		{Format{ElementUint8, L2, MaxDim}, 0, 255, 255 * 255 * MaxDim},
		{Format{ElementInt8, L2, MaxDim}, -128, 127, 255 * 255 * MaxDim},
		{Format{ElementUint8, Cosine, MaxDim}, 255, 255, 0},
		{Format{ElementFloat32, Cosine, 4}, 1e30, -1e-30, 2},
		{Format{ElementFloat32, Cosine, 4}, 0, 1, 1},
		{Format{ElementFloat16, L2, 4}, math.NaN(), 1, math.Inf(1)},
	} {
		f := c.format
		a, b := f.encode(slices.Repeat([]float64{c.a}, f.Dim)...), f.encode(slices.Repeat([]float64{c.b}, f.Dim)...)
		if got := f.Distance(a, b); got != c.want {
			t.Errorf("%+v: got %g", c, got)
		}
	}
}
