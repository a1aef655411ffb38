// Package geo implements the geospatial commands. A geospatial index is a sorted set whose scores are geohashes; see
// package geohash. The commands that store their results in another key are in package programs.
package geo
