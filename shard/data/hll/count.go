package hll

import "math"

// Registers holds the union of several sketches, with one byte per register.
type Registers struct {
	Values [registers]uint8
	Dense  bool // at least one of the sketches was dense
}

// Add raises each register to at least its value in the sketch h.
func (r *Registers) Add(h []byte) error {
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
func (r *Registers) Sketch() []byte {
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
func (r *Registers) Count() int64 {
	var histogram [64]int
	for _, v := range r.Values {
		histogram[v]++
	}
	return estimate(&histogram)
}

// Count returns the estimated cardinality of the sketch h.
func Count(h []byte) (int64, error) {
	var histogram [64]int
	if IsDense(h) {
		countDense(h[headerSize:], &histogram)
		return estimate(&histogram), nil
	}
	index := 0
	for p := headerSize; p < len(h); {
		run := runAt(h, p)
		histogram[run.value] += run.len
		index += run.len
		p += run.size
	}
	if index != registers {
		return 0, ErrCorrupted
	}
	return estimate(&histogram), nil
}

func countDense(b []byte, histogram *[64]int) {
	for ; len(b) >= 3; b = b[3:] {
		histogram[b[0]&63]++
		histogram[(b[0]>>6|b[1]<<2)&63]++
		histogram[(b[1]>>4|b[2]<<4)&63]++
		histogram[b[2]>>2]++
	}
}

// estimate computes the cardinality from a histogram of register values. Values above maxCount occur only in forged
// sketches and are ignored.
func estimate(histogram *[64]int) int64 {
	const m = float64(registers)
	z := m * tau((m-float64(histogram[maxCount]))/m)
	for v := hashBits; v >= 1; v-- {
		z = (z + float64(histogram[v])) * 0.5
	}
	z += float64(m * sigma(float64(histogram[0])/m))
	n := math.Round(float64(0.5/math.Ln2*m*m) / z)
	if n >= math.MaxInt64 {
		return math.MinInt64 // the result of the overflowing conversion in Redis
	}
	return int64(n)
}

// sigma and tau are named as in Ertl's paper. The explicit float64 conversions prevent fused multiply-add, so that all
// processors compute the same result.
func sigma(x float64) float64 {
	if x == 1 {
		return math.Inf(1)
	}
	for y, z := 1.0, x; ; y += y {
		x *= x
		prev := z
		if z += float64(x * y); z == prev {
			return z
		}
	}
}

func tau(x float64) float64 {
	if x == 0 || x == 1 {
		return 0
	}
	for y, z := 1.0, 1-x; ; {
		x = math.Sqrt(x)
		prev := z
		y *= 0.5
		if z -= float64(float64((1-x)*(1-x)) * y); z == prev {
			return z / 3
		}
	}
}
