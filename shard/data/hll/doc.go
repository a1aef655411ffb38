// Package hll implements HyperLogLog, which estimates the number of distinct elements in at most 12 KiB with a standard
// error of 0.81%.
//
// A sketch is a string with the same layout as in Redis: a 16-byte header followed by 16,384 registers. The header
// holds "HYLL", the encoding, three zero bytes and the cached count, which is little-endian and has its highest bit set
// when it is stale. A dense sketch uses 6 bits per register. A sparse sketch uses run-length encoding:
//
//	00xxxxxx           1 to 64 registers are 0
//	01xxxxxx yyyyyyyy  1 to 16,384 registers are 0
//	1vvvvvxx           1 to 4 registers are v+1
//
// An element's hash selects a register, which stores the longest run of zeros seen in any such hash, plus 1. The count
// uses the estimator from Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog sketches" (2017).
//
// Clients can store arbitrary strings, so no function trusts a sketch beyond what Valid has checked.
package hll
