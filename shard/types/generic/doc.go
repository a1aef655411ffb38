// Package generic implements the commands that work on values of any type. It also provides the single-key and
// whole-shard steps from which package programs builds commands such as DEL, RENAME, SCAN and FLUSHALL. Step names
// start with "~" and cannot be invoked by clients.
//
// A value is copied, or sent to another shard, in a serialized form called its image. See keyspace.AppendImage.
package generic
