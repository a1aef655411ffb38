// Package reply encodes RESP replies. A Writer appends RESP2 or RESP3 values to a byte slice, which is usually the
// connection's own output buffer, so that a shard's reply is copied only once. The package also defines the error
// replies that commands share. Errors that also exist in Redis match its text byte for byte.
//
// The redcon library encodes simple strings, errors, integers and the null of RESP2. Bulk strings and the headers of
// aggregates have their own encoders, which are faster for common lengths and copy large values in chunks. The RESP3
// encoders are Troupe's own too, because redcon has none.
//
// The package also holds Troupe's only parser for replies from other servers. The parser lives here because MIGRATE
// needs it below the gateway layer. Read returns values, Skip discards a reply, and Counter counts replies without
// allocating. All three limit the memory that a server can make them use. Parse is for replies that Troupe itself
// wrote, and does no validation.
package reply
