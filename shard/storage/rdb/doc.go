// Package rdb reads and writes keys and values as Redis does in its RDB files and in the payloads of DUMP.
// It has neither files nor sockets: bytes come from an io.Reader and go to an io.Writer.
//
// Writing: an Encoder appends the keys of a keyspace, by their records, also from several goroutines with
// an Encoder each. A large value comes in pieces, between which the shard may serve others as long as this
// value stays the same. A Writer makes a file of that:
//
//	w := rdb.NewWriter(file)
//	w.Aux("redis-ver", "7.0.15")
//	w.Database(0, keys, volatile)
//	w.Write(encoder.Key(nil, ks, record)) // or Begin, and then More
//	err := w.Close()
//
// Reading: Read makes operations for a keyspace.Import of what it reads, and gives them to Options.Take, in
// batches for each shard, so that shards can carry them out on other goroutines. ReadPayload does the same with a
// payload of DUMP, which is Encoder.Value and AppendFooter.
//
// Input may be malformed in any way. An Error then tells where, and nothing is taken in memory that has not arrived.
package rdb
