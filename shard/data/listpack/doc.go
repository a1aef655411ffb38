// Package listpack implements the compact encoding of small hashes, sorted sets, lists and streams: a sequence of
// strings and integers in one byte slice that can be traversed in both directions.
//
// The format is the same as in Redis, so it can be dumped and loaded unchanged:
//
//	total bytes (32 bits LE) · count (16 bits LE) · entries · 0xFF
//
// An entry consists of its encoding byte and length, its data, and a trailer that holds the size of those two and can
// be read backward. A string that is a canonical integer is stored as an integer, in 1 to 9 bytes. A count of 65535
// means that the entries must be counted.
//
// A Pack is a slice. Like append, methods that modify it return the updated slice. Elements are identified by byte
// offset, and an offset is valid until the next modification. A Pack from an untrusted source must be checked with
// Valid, because all other functions trust its contents.
package listpack
