// Package sparse implements an array of byte strings whose indexes are 64-bit integers. Its memory and the time of its
// operations depend on the number of elements, and not on the gaps between them.
//
// The array is a radix tree that consumes six bits of the index at each level:
//
//	directory ─ … ─ directory ─ slice (4,096 indexes) ─ leaf (64 indexes): [ end offsets | values ]
//
// At every level, a 64-bit mask tells which of the 64 positions are occupied, and only those are stored. The tree
// maintains these invariants:
//
//  1. No leaf or slice is empty.
//  2. A directory has at least two children. Levels at which the indexes do not branch are skipped, so an isolated
//     element needs only one slice, whatever its index.
//  3. Every node knows the number of elements below it.
//
// The shape of the tree therefore depends only on the set of indexes, and nothing is ever rebalanced.
//
// Returned values alias the array and are valid until its next modification, so they must not be passed to Set on the
// same array.
package sparse
