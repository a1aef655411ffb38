package migrate

// Limits for a move. Times are in milliseconds.
const (
	// ChunkBytes is the preferred size of a chunk. It is smaller than an event loop's reads, so a frame rarely needs
	// more than one read.
	ChunkBytes = 48 << 10
	// Window and WindowBytes limit the number and total size of unacknowledged chunks. The source keeps them for
	// retransmission, and the target may have to queue them. An acknowledgement takes several round trips, because
	// each side holds its frames until its replicas have its log. Every other chunk can be a small remainder.
	Window      = 64
	WindowBytes = 768 << 10
	// SealBelow is the backlog of changes, in bytes, that is small enough for the final step. Once all keys have been
	// sent, and the backlog and the chunks in flight have at most this size, the shard is sealed. Clients then wait for
	// just milliseconds.
	SealBelow = 256 << 10
	// CatchUpTimeout is how long the source tries to get the backlog down to SealBelow before it seals the shard
	// anyway.
	CatchUpTimeout = 100
	// LockedKeysTimeout is how long the export may be idle because sagas have locked all remaining keys. The source
	// then seals the shard, and sealing waits for those sagas to finish.
	LockedKeysTimeout = 1000
	// ThrottleBacklog is the backlog of changes, in bytes, above which the source throttles clients. It seals the shard
	// until the backlog is down to half this size, which lets a move finish no matter how fast clients write.
	ThrottleBacklog = 1 << 20
	// MaxBacklog is the backlog of changes, in bytes, above which the move is aborted. The backlog can grow that large
	// if the target is unresponsive and clients keep writing.
	MaxBacklog = 64 << 20
	// PollInterval is the delay before retrying an export that had nothing to send.
	PollInterval = 2
	// ResendAfter is how long the source waits for an acknowledgement before it resends all unacknowledged chunks. It
	// is much longer than a round trip, even on a busy link.
	ResendAfter = 300
	// ProposeInterval is how often a proposal is repeated until it takes effect.
	ProposeInterval = 200
	// SealTimeout is how long a shard may stay sealed before the move is aborted.
	SealTimeout = 2000
	// SplitWaitTimeout is how long the sealed parent of a split waits for its transactions to end. Unlike a move, a
	// split cannot take along a transaction that is in doubt.
	SplitWaitTimeout = 250
	// StallTimeout is how long the source waits for an acknowledgement before it aborts the move.
	StallTimeout = 20_000
	// FirstResponseTimeout applies instead of StallTimeout until the target has responded, so that a node that is
	// shutting down has time to try another target.
	FirstResponseTimeout = 5000
)
