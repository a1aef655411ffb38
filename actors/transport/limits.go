package transport

import "time"

// Size and count limits.
const (
	// MaxPayload is the maximum size of a message, in bytes. Larger data travels over peer connections.
	MaxPayload = 4 << 20
	// MaxQueued and MaxQueuedBytes limit the messages that are queued for one peer. Further messages are dropped. They
	// also bound the size of a batch on the wire.
	MaxQueued      = 4096
	MaxQueuedBytes = 8 << 20
	// maxFrame is the size of the largest accepted batch: a full queue plus the framing of each message.
	maxFrame = MaxQueuedBytes + MaxQueued*64
	// maxBatch is the maximum number of messages that Proto.Actor puts in one frame.
	maxBatch = 256
	// MaxInbox limits the received messages that are waiting to be handled. If the handlers fall further behind,
	// messages are dropped.
	MaxInbox = 16384
	// MaxPending limits outgoing requests that await a response, and MaxRunning limits incoming requests that are being
	// handled. Further requests fail immediately.
	MaxPending = 4096
	MaxRunning = 256
	// maxPeers limits the remembered addresses, and maxSenders limits the senders whose sequence numbers are tracked.
	// Both exceed the maximum cluster size, to leave room for previous incarnations and non-members.
	maxPeers   = 4096
	maxSenders = 4096
	// maxConnections limits incoming connections. It allows two per member, because a peer may reconnect before its old
	// connection is found to be dead.
	maxConnections = 2048
	// maxStreams limits the gRPC streams per connection. A peer opens only one.
	maxStreams = 4
	// receiveWindow is the flow-control window, in bytes. A fixed window also disables gRPC's window estimation, which
	// has a race if a peer sends unsolicited ping acknowledgements.
	receiveWindow = 1 << 20
	// maxHeaders limits the size of a stream's headers, in bytes.
	maxHeaders = 8 << 10
	// maxConnectResponse limits the size of messages from the accepting side, in bytes. That side sends only a connect
	// response.
	maxConnectResponse = 64 << 10
	// maxName and maxAddress limit the strings in an envelope, and maxErrorText limits the error in a response.
	maxName      = 64
	maxAddress   = 255 + len(":65535")
	maxErrorText = 1 << 10
)

// Timeouts and intervals.
const (
	// dialTimeout limits the TCP connect, because a machine that is powered off does not respond at all. connectTimeout
	// limits the whole setup, until the peer has identified itself.
	dialTimeout    = time.Second
	connectTimeout = 3 * time.Second
	// handshakeTimeout is how long an incoming connection may take to complete its handshake.
	handshakeTimeout = 5 * time.Second
	// The delay before retrying an unreachable peer doubles from minBackoff to maxBackoff.
	minBackoff = 100 * time.Millisecond
	maxBackoff = 800 * time.Millisecond
	// logUnreachableAfter is how long a peer must be unreachable before that is logged. Gossip detects a node that has
	// stopped or left sooner than this.
	logUnreachableAfter = 5 * time.Second
	// pingInterval and pingTimeout detect connections whose remote end has vanished. gRPC pings at most every ten
	// seconds, so unresponsive members are marked down long before this takes effect.
	pingInterval = 10 * time.Second
	pingTimeout  = 5 * time.Second
	// idleTimeout is how long a connection may stay open without a stream.
	idleTimeout = 10 * time.Second
	// defaultRequestTimeout applies to a request whose context has no deadline. maxRequestTimeout caps the time that a
	// handler is given.
	defaultRequestTimeout = 5 * time.Second
	maxRequestTimeout     = time.Hour
	// refusalLogInterval is the minimum time between log messages about refused input.
	refusalLogInterval = time.Second
)
