// Package generic implements the commands that work on values of any type. It also provides steps, which are internal
// commands that operate on a single key or a whole shard. Package programs builds commands such as DEL, RENAME, SCAN
// and FLUSHALL from them. Step names start with "~", and clients cannot invoke them.
//
// A value is copied, or sent to another shard, in a serialized form called its image. See keyspace.AppendImage.
package generic
