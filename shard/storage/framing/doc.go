// Package framing defines the checksummed frames in which the journal, checkpoints and the Raft log are written. A
// frame has a little-endian header followed by a body. The header is:
//
//   - bytes 0-3: the length of the body
//   - bytes 4-7: the CRC32C of the rest of the frame
//   - bytes 8-15: the offset of the frame's end in its log
//   - bytes 16-23: the offset up to which the log was durable when the frame was written
//
// Offsets continue from one file of a log to the next, so a frame from an older file is never mistaken for a new one.
// The durable offset tells a torn write from corruption; see IsTornWrite.
package framing
