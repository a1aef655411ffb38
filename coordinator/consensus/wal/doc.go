// Package wal is a node's write-ahead log. It has the entries, hard states and snapshots of any
// number of raft groups, so that one fsync makes the updates of all of them durable (group commit).
//
// The log is a sequence of segments. Each begins with a header, which has the state of every group at
// that point and the segments of its entries. So an older segment is needed for its entries only, and
// is removed as soon as no group needs one of them. A record has its length and a CRC32C over its
// position and its content. An update of a group is one record, so that a crash leaves all of it or
// nothing. A snapshot is a file of its own: it is written, synced and renamed, and counts once a
// record names it.
//
// A crash may leave the end of the newest segment unfinished. Opening the log cuts that off. Any other
// damage is an error. Marks tell the two apart: after a sync, the next write begins with a record that
// says up to where the segment was durable, so bad records before that are damage. There is no mark yet
// for the last sync before a crash: a flipped bit there looks like an unfinished write, as in every log.
//
// After a failed write or sync the state of the disk is unknown. The log then refuses everything until
// it is opened again.
package wal
