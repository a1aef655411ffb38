// Package rng provides a small seeded random number generator for deterministic engines.
//
// A seed produces the same sequence on every machine and in every release, so engines that run the same commands with
// the same seed choose the same random elements. The algorithm is SplitMix64, which has one 64-bit word of state and
// produces every value once per period of 2^64 steps. It is not cryptographically secure.
package rng
