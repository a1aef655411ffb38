// Package hyperloglog implements the single-key HyperLogLog commands. A sketch is stored as a string; see package hll.
// The commands that take several keys are in package programs.
package hyperloglog
