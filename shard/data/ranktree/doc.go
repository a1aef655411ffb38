// Package ranktree orders the elements of a sorted set by (score, member) and supports lookups by rank. It is a B+tree
// whose inner nodes store the size of each subtree.
//
//	inner: [min key | count | child] × 64      leaf: [score | ref] × 128, linked
//
// The tree does not store member bytes. An element is a score and a 32-bit reference, which the caller resolves through
// the Members interface. Leaves are arrays of numbers that the garbage collector does not scan, and use 12 bytes per
// element when full. Ascending or descending insertion fills leaves completely, and random insertion fills them to two
// thirds.
//
// The key that an inner node stores for a child is the smallest element in that subtree. It is always an element that
// is currently in the tree, so a reference can be reused as soon as its element is deleted.
//
// Scores are never NaN, and -0 equals 0. The bytes of a member must not change while its element is in the tree.
package ranktree
