package vector

// These functions work on every processor. Both arguments must have the same length.

func portableDotFloat32(x, y []byte) float32 {
	const step = 4 * floatBytes
	var s0, s1, s2, s3 float32 // Independent sums let the additions overlap.
	for ; len(x) >= step && len(y) >= step; x, y = x[step:], y[step:] {
		s0 += float32(floatAt(x, 0) * floatAt(y, 0))
		s1 += float32(floatAt(x, 1) * floatAt(y, 1))
		s2 += float32(floatAt(x, 2) * floatAt(y, 2))
		s3 += float32(floatAt(x, 3) * floatAt(y, 3))
	}
	for i := range len(x) / floatBytes {
		s0 += float32(floatAt(x, i) * floatAt(y, i))
	}
	return s0 + s1 + s2 + s3
}

func portableDotInt8(x, y []byte) (sum int32) {
	product := func(a, b byte) int32 { return int32(int8(a)) * int32(int8(b)) }
	for ; len(x) >= 4 && len(y) >= 4; x, y = x[4:], y[4:] {
		sum += product(x[0], y[0]) + product(x[1], y[1]) + product(x[2], y[2]) + product(x[3], y[3])
	}
	for i := range x {
		sum += product(x[i], y[i])
	}
	return sum
}

func (e Element) portableDot(x, y []byte) (sum float64) {
	switch e {
	case ElementFloat32:
		return float64(portableDotFloat32(x, y))
	case ElementInt8:
		return float64(portableDotInt8(x, y))
	}
	for i := 0; i < len(x); i += e.Size() {
		sum += float64(e.first(x[i:]) * e.first(y[i:]))
	}
	return sum
}

func (e Element) portableSquaredDistance(x, y []byte) (sum float64) {
	if e == ElementFloat32 {
		return float64(portableSquaredDistanceFloat32(x, y))
	}
	for i := 0; i < len(x); i += e.Size() {
		d := e.first(x[i:]) - e.first(y[i:])
		sum += float64(d * d)
	}
	return sum
}

func portableSquaredDistanceFloat32(x, y []byte) (sum float32) {
	for ; len(x) >= floatBytes && len(y) >= floatBytes; x, y = x[floatBytes:], y[floatBytes:] {
		d := floatAt(x, 0) - floatAt(y, 0)
		sum += float32(d * d)
	}
	return sum
}
