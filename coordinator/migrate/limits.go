package migrate

// Limits of a move. Times are in milliseconds.
const (
	// ChunkBytes is the size of a chunk. It is less than an event loop reads at once, so that frames rarely
	// arrive in parts.
	ChunkBytes = 48 << 10
	// Window is how many chunks, and WindowBytes how many bytes, may be unacknowledged. The source keeps them
	// to send them again, and the target may have to queue them.
	Window      = 16
	WindowBytes = 1 << 20
	// SealBelow is below how many bytes the shard is sealed, once only changes are left. That is a few chunks,
	// so that clients wait for milliseconds.
	SealBelow = 256 << 10
	// CatchUpFor is after what time with only changes left, but more than that, the shard is sealed all the
	// same.
	CatchUpTimeout = 100
	// HeldLimit is how long sagas may hold all keys that are left. Then the shard is sealed, which waits for the
	// sagas.
	LockedKeysTimeout = 1000
	// MaxBehind is how many bytes of changes may wait to be sent. With more the shard is sealed until half of
	// them are sent. So it moves however fast clients write.
	ThrottleBacklog = 1 << 20
	// MaxWaiting is how many bytes of changes may wait while the target is silent and clients go on. With more
	// the move ends.
	MaxBacklog = 64 << 20
	// PollEvery is after what time an export that had nothing to send is asked again.
	PollInterval = 2
	// ResendAfter is after what time without an acknowledgement all chunks are sent again. It is much longer
	// than a round trip, even over a busy link.
	ResendAfter = 300
	// ProposeEvery is how often a proposal is repeated until it has an effect.
	ProposeInterval = 200
	// SealLimit is how long a shard may be sealed before the move is given up.
	SealTimeout = 2000
	// StallLimit is after what time without an acknowledgement the move is given up.
	StallTimeout = 20_000
)
