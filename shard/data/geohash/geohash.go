package geohash

// The places that have a hash. The poles have none, as in web maps.
const (
	MaxLongitude = 180.0
	MaxLatitude  = 85.05112878
)

// fullSteps is the number of bits of each coordinate in a score.
const fullSteps = 26

// Point is a place.
type Point struct{ Lon, Lat float64 }

// Valid tells whether the place has a hash.
func (p Point) Valid() bool {
	return p.Lon >= -MaxLongitude && p.Lon <= MaxLongitude && p.Lat >= -MaxLatitude && p.Lat <= MaxLatitude
}

// Encode returns the score of a valid place.
func Encode(p Point) float64 { return float64(encode(p, MaxLatitude, fullSteps).bits) }

// Decode returns the middle of the cell that a score names, whatever the score is.
func Decode(score float64) Point {
	a := cell{bits: uint64(score), steps: fullSteps}.area()
	return Point{
		Lon: min(max((a.west+a.east)/2, -MaxLongitude), MaxLongitude),
		Lat: min(max((a.south+a.north)/2, -MaxLatitude), MaxLatitude),
	}
}

// String returns the place's standard geohash, whose last of 11 letters is always 0.
func (p Point) String() string {
	const letters = "0123456789bcdefghjkmnpqrstuvwxyz"
	bits := encode(p, 90, fullSteps).bits
	var text [11]byte
	for i := range 10 {
		text[i] = letters[bits>>(2*fullSteps-5*(i+1))&31]
	}
	text[10] = letters[0]
	return string(text[:])
}

// cell is a rectangle of the grid whose lines halve the map steps times in both directions.
type cell struct {
	bits  uint64
	steps int
}

func encode(p Point, maxLatitude float64, steps int) cell {
	lat := (p.Lat + maxLatitude) / (2 * maxLatitude) * float64(uint64(1)<<steps)
	lon := (p.Lon + MaxLongitude) / (2 * MaxLongitude) * float64(uint64(1)<<steps)
	return cell{spread(uint32(lat)) | spread(uint32(lon))<<1, steps}
}

// area is what a cell covers.
type area struct{ south, north, west, east float64 }

func (c cell) area() area {
	lat, lon := gather(c.bits), gather(c.bits>>1)
	part := 1 / float64(uint64(1)<<c.steps) // exact, so to multiply by it is to divide
	at := func(i uint32, limit float64) float64 { return -limit + float64(float64(i)*part*(2*limit)) }
	return area{at(lat, MaxLatitude), at(lat+1, MaxLatitude), at(lon, MaxLongitude), at(lon+1, MaxLongitude)}
}

// move returns the cell so many columns east and rows north, around the edges of the map.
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

// scores returns the scores in the cell, from min up to but without max.
func (c cell) scores() (min, max float64) {
	shift := 2 * (fullSteps - c.steps)
	return float64(c.bits << shift), float64((c.bits + 1) << shift)
}

// spread puts the bits of v at the even places.
func spread(v uint32) uint64 {
	x := uint64(v)
	x = (x | x<<16) & 0x0000ffff0000ffff
	x = (x | x<<8) & 0x00ff00ff00ff00ff
	x = (x | x<<4) & 0x0f0f0f0f0f0f0f0f
	x = (x | x<<2) & 0x3333333333333333
	return (x | x<<1) & 0x5555555555555555
}

// gather undoes spread, and ignores the odd places.
func gather(x uint64) uint32 {
	x &= 0x5555555555555555
	x = (x | x>>1) & 0x3333333333333333
	x = (x | x>>2) & 0x0f0f0f0f0f0f0f0f
	x = (x | x>>4) & 0x00ff00ff00ff00ff
	x = (x | x>>8) & 0x0000ffff0000ffff
	return uint32(x | x>>16)
}
