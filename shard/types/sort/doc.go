// Package sort implements the step (an internal single-key command) that reads a list, set or sorted set for SORT. The
// SORT command itself is in package programs.
package sort
