// Package shadow verifies in tests that every change to a shard's data is reported to observers. A Shadow is a copy of
// a shard that is updated only from the output of a keyspace.Recorder, and is compared with the shard after each
// command. Install it as engine.Options.Shadow.
package shadow
