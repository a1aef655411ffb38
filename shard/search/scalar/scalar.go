// Package scalar converts the numbers and points of documents and expressions to and from text.
package scalar

import (
	"bytes"
	"math"
	"strconv"

	"github.com/troupedb/troupe/shard/data/geohash"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/option"
)

// AppendNumber appends x as the search commands print it: as an integer, or else with 12 significant digits.
func AppendNumber(dst []byte, x float64) []byte {
	switch {
	case math.IsInf(x, 0), math.IsNaN(x):
		return num.AppendDouble(dst, x)
	case x == math.Trunc(x) && x >= math.MinInt64 && x < math.MaxInt64:
		return num.AppendInt(dst, int64(x))
	}
	return strconv.AppendFloat(dst, x, 'g', 12, 64)
}

const maxPointBytes = 128

// ParsePoint parses a longitude and a latitude that are separated by a comma or a space.
func ParsePoint(text []byte) (geohash.Point, error) {
	if len(text) > maxPointBytes {
		return geohash.Point{}, option.Errorf("Geo string cannot be longer than %d bytes", maxPointBytes)
	}
	i := bytes.IndexAny(text, " ,")
	longitude, hasLongitude := num.ParseFloat(text[:max(i, 0)])
	latitude, hasLatitude := num.ParseFloat(bytes.TrimLeft(text[i+1:], " "))
	point := geohash.Point{Lon: longitude, Lat: latitude}
	switch {
	case !hasLongitude || !hasLatitude:
		return point, reply.Error("Invalid geo string")
	case !point.Valid():
		return point, option.Errorf("Invalid geo coordinates: %f, %f", longitude, latitude)
	}
	return point, nil
}
