// Package reply counts RESP2 replies in a byte stream without storing them.
//
// A load driver only needs to know how many replies are complete, whether any is an error, and how many are null. A
// Counter determines this without building values or copying data: a nested array increases the number of elements
// pending in the current top-level reply, and a bulk string is a number of bytes to skip. The stream may be split
// anywhere, because the Counter carries a partial line or bulk string over to the next chunk.
package reply
