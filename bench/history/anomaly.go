package history

import (
	"fmt"
	"strings"
)

// A Kind classifies an anomaly.
type Kind string

// The kinds of anomalies.
const (
	InvalidReply      Kind = "invalid reply"      // an undocumented error, or a reply of the wrong shape
	NoProgress        Kind = "no progress"        // a workload completed no write, so it proves nothing
	NoFinalState      Kind = "no final state"     // a workload's keys could not be read at the end
	AbortedRead       Kind = "aborted read"       // an operation that was reported as not executed had an effect
	SkippedWrite      Kind = "skipped write"      // a script's write took effect although an earlier command failed
	Duplicate         Kind = "duplicate"          // a write took effect twice, or an element was delivered twice
	Garbage           Kind = "garbage"            // a value was read that nobody had written
	LateWrite         Kind = "late write"         // an operation took effect after its reply
	LostWrite         Kind = "lost write"         // an acknowledged or observed write is missing
	Torn              Kind = "torn transaction"   // only a part of an operation took effect
	IncompatibleOrder Kind = "incompatible order" // two replies disagree about the order of a key's writes
	NotIsolated       Kind = "not isolated"       // a key changed within a transaction, or after its WATCH
	StaleRead         Kind = "stale read"         // a string was read after it had been overwritten
	Cycle             Kind = "dependency cycle"   // no serial order agrees with the replies and with real time
	WrongTotal        Kind = "wrong total"        // the accounts or the keys do not add up
	NotAPrefix        Kind = "not a prefix"       // a rollback undid a write but kept a later one
	MissedMessage     Kind = "missed message"     // a subscriber stayed connected but did not receive a message
	MessageOrder      Kind = "message order"      // a message arrived after one that was published after its reply
	EarlyExpiry       Kind = "early expiry"       // a value was missing before its time to live had passed
	LateExpiry        Kind = "late expiry"        // a value was read after its time to live had passed
	Revived           Kind = "revived value"      // a value was read after it had been seen to expire
	SeveralTimes      Kind = "several times"      // the parts of one operation ran at different times
	WrongTime         Kind = "wrong time"         // an operation ran at a time before its call or after its return
	TimeRanBackward   Kind = "time ran backward"  // TIME was earlier than in an operation that had used the key before
)

// An Anomaly is a violation of the guarantees.
type Anomaly struct {
	Kind    Kind
	Message string // refers to operations as #ID
	Ops     []*Op  // the operations involved
}

// String returns the message, followed by one indented line for each operation.
func (a Anomaly) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s", a.Kind, a.Message)
	for _, op := range a.Ops {
		b.WriteString("\n    " + abbreviate(op.String()))
	}
	return b.String()
}

// maxLineBytes limits an operation's text in a message, because a final read names thousands of keys.
const maxLineBytes = 700

func abbreviate(line string) string {
	if len(line) <= maxLineBytes {
		return line
	}
	return line[:maxLineBytes/2] + " ... " + line[len(line)-maxLineBytes/2:]
}
