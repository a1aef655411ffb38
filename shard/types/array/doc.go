// Package array implements the array commands of Redis 8.8. An array maps indexes from 0 to 2^64-2 to strings, and any
// index may be empty. It also has an insert index, at which ARINSERT and ARRING write next.
//
// An array is always a large value, which wraps a sparse.Array. It is logged, replicated and moved element by element;
// see parts.go. A key never holds an array without elements.
package array
