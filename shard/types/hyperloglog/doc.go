// Package hyperloglog holds the commands that count different elements. Their sketches are strings, see package hll;
// those of several keys are programs of the coordinator.
package hyperloglog
