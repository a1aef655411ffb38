// Package sort implements the step that reads a list, set or sorted set for SORT. The SORT command itself is in package
// programs.
package sort
