package transport

import "time"

// Size and count limits.
const (
	// MaxPayload is the maximum size of a message, in bytes. Larger data travels over peer connections.
	MaxPayload = 4 << 20
	// MaxQueued and MaxQueuedBytes limit the messages that are queued for one peer. Further messages are dropped.
	MaxQueued      = 4096
	MaxQueuedBytes = 8 << 20
	// maxFrame is the size of the largest accepted envelope, in bytes: a full payload and room for the other fields.
	maxFrame = MaxPayload + 4<<10
	// bufferSize is the size of a connection's read or write buffer, in bytes.
	bufferSize = 32 << 10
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
	// maxName and maxAddress limit the strings in an envelope, and maxErrorText limits the error in a response.
	maxName      = 64
	maxAddress   = 255 + len(":65535")
	maxErrorText = 1 << 10
)

// Timeouts and intervals.
const (
	// dialTimeout limits the TCP connect, because a machine that is powered off does not respond at all. connectTimeout
	// limits the whole setup, until the peer is authenticated.
	dialTimeout    = time.Second
	connectTimeout = 3 * time.Second
	// acceptBackoff is the delay after Accept has failed.
	acceptBackoff = 100 * time.Millisecond
	// The delay before retrying an unreachable peer doubles from minBackoff to maxBackoff.
	minBackoff = 100 * time.Millisecond
	maxBackoff = 800 * time.Millisecond
	// logUnreachableAfter is how long a peer must be unreachable before that is logged. Gossip detects a node that has
	// stopped or left sooner than this.
	logUnreachableAfter = 5 * time.Second
	// Both sides of a connection send a keepalive every keepaliveInterval. A side closes the connection if it has
	// received nothing for silenceTimeout, or if the remote machine has not acknowledged data within ackTimeout.
	// Failover does not wait for either, because gossip marks an unresponsive member down sooner.
	keepaliveInterval = 10 * time.Second
	ackTimeout        = 5 * time.Second
	silenceTimeout    = keepaliveInterval + ackTimeout
	// defaultRequestTimeout applies to a request whose context has no deadline. maxRequestTimeout caps the time that a
	// handler is given.
	defaultRequestTimeout = 5 * time.Second
	maxRequestTimeout     = time.Hour
	// refusalLogInterval is the minimum time between log messages about refused input.
	refusalLogInterval = time.Second
)
