// Package geo holds the commands on places. They are sorted sets whose scores are geohashes, see package geohash. Commands that
// store what they find in another key are programs of the coordinator.
package geo
