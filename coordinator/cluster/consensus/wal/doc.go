// Package wal implements the write-ahead log for Raft, which stores a node's snapshot, entries and hard state.
//
// The log is one file: a magic number followed by frames (see package framing), each of which holds one record. The
// first record is the whole state, and each later one is an update, which therefore survives a crash either completely
// or not at all. An update with a snapshot starts a new file, which is written, synced and renamed over the old one.
// Snapshots thus bound the size of the file.
//
// A crash can leave a torn write at the end of the file, which Open truncates. Any other damage is an error. Each frame
// records how much of the log was durable when it was written, so an invalid frame before that offset is corruption.
// No frame vouches for the last sync before a crash, so a flipped bit in that data is indistinguishable from a torn
// write.
//
// After a failed write or sync, the state of the disk is unknown, so the next write starts a new file too.
package wal
