// Package glob matches the Redis glob patterns used by KEYS, SCAN MATCH, PSUBSCRIBE, CONFIG GET and ACL key rules.
//
//	Pattern  Matches
//	*        any sequence of bytes
//	?        any one byte
//	\c       the byte c
//	[abc]    one of the listed bytes
//	[a-c]    one byte in the range
//	[^a]     any byte that is not listed
//
// The results match Redis 7.0, including its corner cases: a class without a closing bracket extends to the end of the
// pattern, "[a-]" is a range up to ']', an escaped byte in a class ignores nocase, ranges compare bytes as signed, and
// "*" does not match the empty string.
//
// Stars divide a pattern into segments, whose elements each match exactly one byte. The first and last segments are
// compared with the ends of the string. Every other segment is searched for only once, because its leftmost match is
// always the best one. Unless the pattern is TooComplex, matching takes time linear in the length of the string. Match
// does not allocate. Use Compile for patterns that are matched many times and whose work must be metered.
package glob
