// Package geohash implements geospatial arithmetic: 52-bit geohashes, which sorted sets store as scores, great-circle
// distances, and the geohash ranges that cover a circle, a box or a polygon. Coordinates are in degrees and lengths in
// meters. The latitude occupies the even bits of a hash. Floating-point operations are performed in the same order as
// in Redis, so that the results are identical.
package geohash
