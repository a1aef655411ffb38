// Package reply encodes RESP replies. A Writer appends RESP2 or RESP3 values to a byte slice, which is usually the
// connection's own output buffer, so that a shard's reply is copied only once. The package also defines the error
// replies that commands share; those that Redis has match its text byte for byte.
//
// Some plain RESP2 values are encoded by the redcon library. The RESP3 encoders are Troupe's own.
package reply
