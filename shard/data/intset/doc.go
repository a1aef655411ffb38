// Package intset implements the compact encoding for sets that contain only integers: a sorted array in one byte slice,
// with binary search for lookups.
//
// The layout is the same as in Redis, so it can be dumped and loaded unchanged. It consists of the element width (2, 4
// or 8) and the element count as 32-bit integers, followed by the elements, all little-endian. All elements have the
// width of the widest one ever added, so adding a wider one rewrites the array.
//
// A Set is a slice. Like append, methods that modify it return the updated slice. The zero value is not a valid Set;
// use New.
package intset
