package geohash

import "math"

// The limits of the coordinates that can be encoded. As in Web Mercator maps, the poles are excluded.
const (
	MaxLongitude = 180.0
	MaxLatitude  = 85.05112878
)

// fullSteps is the number of bits per coordinate in a score.
const fullSteps = 26

// Point is a geographic position in degrees.
type Point struct{ Lon, Lat float64 }

// Valid reports whether p is within the range that can be encoded.
func (p Point) Valid() bool {
	return p.Lon >= -MaxLongitude && p.Lon <= MaxLongitude && p.Lat >= -MaxLatitude && p.Lat <= MaxLatitude
}

// Encode returns the score for p, which must be valid.
func Encode(p Point) float64 { return float64(encode(p, MaxLatitude, fullSteps).bits) }

// Decode returns the center of the cell that a score identifies. It accepts any score.
func Decode(score float64) Point {
	a := cell{bits: scoreBits(score), steps: fullSteps}.area()
	return Point{Lon: clamp((a.west+a.east)/2, MaxLongitude), Lat: clamp((a.south+a.north)/2, MaxLatitude)}
}

// scoreBits converts a score as Redis does on x86-64. Go leaves the result for a score outside the range of uint64 to
// the processor.
func scoreBits(score float64) uint64 {
	switch {
	case score < 0:
		return uint64(int64(max(score, math.MinInt64)))
	case score >= 1<<64:
		return 0
	}
	return uint64(score)
}

// clamp returns the number between -limit and limit that is nearest to x. It is faster than min and max, which must
// handle NaN.
func clamp(x, limit float64) float64 {
	if math.Abs(x) > limit {
		return math.Copysign(limit, x)
	}
	return x
}

// String returns the standard 11-character geohash of p. The last character is always 0.
func (p Point) String() string {
	const letters = "0123456789bcdefghjkmnpqrstuvwxyz"
	// Unlike a score, a standard geohash covers latitudes up to the poles.
	bits := encode(p, 90, fullSteps).bits
	var text [11]byte
	for i := range 10 {
		text[i] = letters[bits>>(2*fullSteps-5*(i+1))&31]
	}
	text[10] = letters[0]
	return string(text[:])
}

// cell is a rectangle in the grid that results from halving the map steps times in each direction.
type cell struct {
	bits  uint64
	steps int
}

func encode(p Point, maxLatitude float64, steps int) cell {
	lat := (p.Lat + maxLatitude) / (2 * maxLatitude) * float64(uint64(1)<<steps)
	lon := (p.Lon + MaxLongitude) / (2 * MaxLongitude) * float64(uint64(1)<<steps)
	return cell{spread(uint32(lat)) | spread(uint32(lon))<<1, steps}
}

// area is the range of coordinates that a cell covers.
type area struct{ south, north, west, east float64 }

func (c cell) area() area {
	lat, lon := gather(c.bits), gather(c.bits>>1)
	fraction := 1 / float64(uint64(1)<<c.steps) // a power of two, so multiplying by it is an exact division
	coordinate := func(i uint32, limit float64) float64 { return -limit + float64(float64(i)*fraction*(2*limit)) }
	return area{coordinate(lat, MaxLatitude), coordinate(lat+1, MaxLatitude), coordinate(lon, MaxLongitude),
		coordinate(lon+1, MaxLongitude)}
}

// move returns the cell that is the given number of columns east and rows north of c, wrapping around the edges of the
// map.
func (c cell) move(east, north int) cell {
	mask := uint32(1)<<c.steps - 1
	lat, lon := gather(c.bits), gather(c.bits>>1)
	if north != 0 {
		lat = (lat + uint32(north)) & mask
	}
	if east != 0 {
		lon = (lon + uint32(east)) & mask
	}
	return cell{spread(lat) | spread(lon)<<1, c.steps}
}

// scores returns the range [min, max) of scores in the cell.
func (c cell) scores() (min, max float64) {
	shift := 2 * (fullSteps - c.steps)
	return float64(c.bits << shift), float64((c.bits + 1) << shift)
}

// spread moves the bits of v to the even bit positions.
func spread(v uint32) uint64 {
	x := uint64(v)
	x = (x | x<<16) & 0x0000ffff0000ffff
	x = (x | x<<8) & 0x00ff00ff00ff00ff
	x = (x | x<<4) & 0x0f0f0f0f0f0f0f0f
	x = (x | x<<2) & 0x3333333333333333
	return (x | x<<1) & 0x5555555555555555
}

// gather is the inverse of spread. It ignores the odd bits.
func gather(x uint64) uint32 {
	x &= 0x5555555555555555
	x = (x | x>>1) & 0x3333333333333333
	x = (x | x>>2) & 0x0f0f0f0f0f0f0f0f
	x = (x | x>>4) & 0x00ff00ff00ff00ff
	x = (x | x>>8) & 0x0000ffff0000ffff
	return uint32(x | x>>16)
}
