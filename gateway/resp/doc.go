// Package resp parses RESP requests from untrusted input. As in the Redis source, a multibulk is a command sent as an
// array of bulk strings, and an inline command is a plain line of text.
//
// A [Parser] is a pure state machine that does no I/O. The caller owns the buffer, reads into it, and calls
// [Parser.Next] until more input is needed. Arguments alias that buffer, so a pipeline is parsed in place without
// allocating. Between calls the parser stores only offsets from the start of the partial command, so the caller may
// move the unconsumed tail to another buffer.
//
// For any input, each byte is examined a bounded number of times, and memory use is proportional to the bytes received,
// never to an announced length. The result does not depend on how the input is split into reads. The parser accepts,
// ignores and rejects the same input as redis-server 8.8.0, with the same error messages. The two exceptions are
// described at [Limits].
package resp
