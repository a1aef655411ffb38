// Package wal implements the write-ahead log for Raft. It stores the entries, hard states and snapshots of any number
// of Raft groups, so that one fsync makes all of their updates durable (group commit).
//
// The log is a sequence of segments. Each segment starts with a header that holds every group's current state and lists
// the segments that contain the group's entries. An older segment is therefore needed only for its entries, and is
// removed once no group needs any of them. Each record carries its length and a CRC32C of its position and contents. A
// group's update is normally a single record, so it survives a crash either completely or not at all (see Update for
// the exception). A snapshot is a separate file that is written, synced and renamed, and takes effect once a record
// refers to it.
//
// A crash can leave a torn write at the end of the newest segment, which Open truncates. Any other damage is an error.
// Sync markers distinguish the two cases: the first write after a sync starts with a record that holds the durable
// offset, so an invalid record before that offset is corruption. The last sync before a crash has no marker yet, so a
// flipped bit in that data is indistinguishable from a torn write.
//
// After a failed write or sync, the state of the disk is unknown, so the log rejects all writes until it is reopened.
package wal
