// Package glob matches Redis's glob patterns: KEYS, SCAN MATCH, PSUBSCRIBE,
// CONFIG GET, ACL key patterns.
//
//   - any bytes      ?    one byte      \c   the byte c
//     [abc]   one of them    [a-c] a range      [^a] any other
//
// The answers are those of Redis 7.0, odd corners included: a class without its
// closing bracket ends with the pattern, "[a-]" is a range up to ']', an escaped
// byte in a class ignores nocase, ranges compare bytes as signed, and "*" does
// not match the empty string.
//
// Stars divide a pattern into segments, whose elements each take exactly one byte. The first and the last segment are
// compared with the ends of the string. Every other segment is searched for once, because its leftmost match is always
// the best one. Unless the pattern is TooComplex, the work is linear in the length of the string. Match does not
// allocate. Compile is for patterns that are matched many times, and whose work must be counted and limited.
package glob
