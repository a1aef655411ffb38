// Package index is an in-memory inverted index of documents.
//
// An entry is one immutable state of a document. The index knows nothing about versions, so several entries may have
// the same key, and each query gets a View of those that it may see. An entry lists its own terms with their fields and
// positions. That list provides frequencies, phrases and exact removal, so a posting list is a plain set of IDs.
//
// A query has two stages. The first computes a bitmap of candidates from posting lists and ranges of numbers. The
// second evaluates the query on each candidate's entry, to score it and to check what a set cannot tell.
//
// Methods that only read may run concurrently. A query pauses in work.Budget.Spend, and entries outside its view may
// then be added and removed. It relies on these invariants:
//
//  1. A term keeps its ID while any entry has it. An ID that is freed or reused during a query thus belongs to no entry
//     of its view, either before or after the change.
//  2. Across a pause, a query keeps only its own bitmaps, the entries of its view, and the last key that it read from a
//     tree.
package index
