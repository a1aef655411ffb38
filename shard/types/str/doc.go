// Package str implements the string commands. A string is stored as the value of its key's record, either as raw bytes
// or, if it is the canonical form of a 64-bit integer, as that integer in eight bytes.
package str
