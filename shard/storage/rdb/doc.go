// Package rdb reads and writes keys and values in the format of Redis RDB files and DUMP payloads. It does not open
// files or sockets; it works on an io.Reader or an io.Writer. Each data type encodes its own values; see
// package codec.
//
// To write, use an Encoder to serialize the records of a keyspace. Several goroutines can encode at once if each has
// its own Encoder. A large value is encoded in chunks, and the shard may serve other commands between chunks as long as
// that value does not change. A Writer assembles the output into a file:
//
//	w := rdb.NewWriter(file)
//	w.Aux("redis-ver", "7.0.15")
//	w.Database(0, keys, volatile)
//	w.Write(encoder.Key(nil, ks, record)) // or Begin, followed by More
//	err := w.Close(encoder.Version())
//
// Read converts a file into operations for a keyspace.Import and passes them to Options.Emit in per-shard batches, so
// that shards can apply them on other goroutines. ReadPayload does the same for a DUMP payload, which is produced by
// Encoder.Value and AppendFooter.
//
// The input may be arbitrarily malformed. An Error reports where the problem is, and memory is allocated only for data
// that has actually been read.
package rdb
