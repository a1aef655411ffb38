package membership

import (
	"bytes"
	"context"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// logAdapter receives the log output of serf and memberlist, and logs it at debug level. Messages about invalid input
// are counted and logged as warnings instead. Warnings, including those about refused nodes, are limited to one per
// second regardless of how much input arrives.
type logAdapter struct {
	logger *slog.Logger
	now    func() time.Time
	// badInputs counts invalid packets and connections.
	badInputs atomic.Uint64

	mu          sync.Mutex
	lastWarning time.Time
	suppressed  int // warnings dropped since lastWarning
}

// warnInterval is the minimum time between two warnings.
const warnInterval = time.Second

// badInputPhrases identify the messages that memberlist and serf log for invalid input. Most of these messages also
// name the sender after "from=", and the text before that may quote the input.
var badInputPhrases = []string{
	"Decrypt packet failed", "missing message type byte", "not supported", "ailed to decode", "ailed to receive",
	"Failed to read remote state", "Received invalid msgType", "invalid checksum", "unexpected double",
	"unacceptable label", "cannot decode label", "label header cannot be empty", "UDP packet too short",
	"truncated messages",
	"Failed to decompress", "Too many pending", "handler queue full", "protocol version", "Vsn is not present",
	"Error decoding", "bad type prefix", "Remote state is zero bytes", "message of unknown type",
	"received invalid msgType",
	"Got ping for unexpected node", "Unhandled internal query",
}

// Write implements io.Writer for the libraries' loggers. Each call receives one line.
func (l *logAdapter) Write(line []byte) (int, error) {
	n := len(line)
	level, rest := cutLevel(line)
	if level == "ERR" || level == "ERROR" || level == "WARN" {
		text := string(bytes.TrimSpace(rest))
		for _, phrase := range badInputPhrases {
			if strings.Contains(text, phrase) {
				l.badInputs.Add(1)
				l.warn("invalid input on gossip port", text)
				return n, nil
			}
		}
	}
	if l.logger.Enabled(context.Background(), slog.LevelDebug) {
		l.logger.Debug("serf", "level", level, "text", string(bytes.TrimSpace(rest)))
	}
	return n, nil
}

// cutLevel splits a line such as "[ERR] memberlist: text" into its level and the remainder.
func cutLevel(line []byte) (level string, rest []byte) {
	if len(line) == 0 || line[0] != '[' {
		return "", line
	}
	end := bytes.IndexByte(line, ']')
	if end < 0 {
		return "", line
	}
	return string(line[1:end]), line[end+1:]
}

// warn logs a warning, unless one was logged within the last warnInterval.
func (l *logAdapter) warn(msg, detail string) {
	l.mu.Lock()
	now := l.now()
	if !l.lastWarning.IsZero() && now.Sub(l.lastWarning) < warnInterval {
		l.suppressed++
		l.mu.Unlock()
		return
	}
	suppressed := l.suppressed
	l.lastWarning, l.suppressed = now, 0
	l.mu.Unlock()
	const maxDetailLen = 400 // The detail may quote untrusted input.
	l.logger.Warn(msg, "detail", detail[:min(len(detail), maxDetailLen)], "suppressed", suppressed)
}
