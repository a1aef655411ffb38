// Package list implements the list commands. A short list is a listpack in its key's record, and a longer one is a
// Long, which wraps a quicklist. The List type gives commands one view of both encodings. Its methods make all changes
// and record undo information, so handlers do not have to.
//
// A key never holds an empty list. Instead of removing the last elements, a handler deletes the key with the elements
// still in it, and the keyspace frees them later. Deleting a long list is therefore as cheap as deleting a short one,
// and a transaction that rolls back finds the list intact. LREM is the exception: it empties the list first and then
// deletes the key.
package list
