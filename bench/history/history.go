package history

import (
	"bytes"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/troupedb/troupe/gateway/resp/client"
)

// An Outcome is what a client may conclude from the reply to an operation.
type Outcome string

// The outcomes follow the table "Errors that a client must handle" in docs/guarantees.md.
const (
	Done        Outcome = "done"         // a normal reply, or the error that the operation was meant to provoke
	NotExecuted Outcome = "not-executed" // CLUSTERDOWN, LOADING, EXECABORT, or nil from EXEC
	Unknown     Outcome = "unknown"      // UNKNOWN, a broken connection or a timeout
	Invalid     Outcome = "invalid"      // an undocumented error, or a reply of the wrong shape
)

// An Op is one atomic operation: a command, a script, or a MULTI/EXEC block.
type Op struct {
	ID       int // the index in History.Ops
	Client   int // Options.Clients for the final reads
	Addr     string
	Workload Workload

	// Call and Return are values of a counter that all clients share. If a.Return < b.Call, then a's client had its
	// reply, or had given up, before b was sent.
	Call, Return int64
	Start, End   time.Time

	Commands [][]string
	Replies  []client.Value // shorter than Commands if the connection failed
	Outcome  Outcome
	Error    string // the error reply or connection error that determined the outcome, if any

	steps     []step
	follows   *Op    // the previous operation of the same pipeline
	guards    []*Op  // the reads under WATCH on which a transaction is based
	dependsOn string // a key whose initial data the operation needs in order to get a valid reply
	final     bool   // the operation reads the whole state of its workload after the clients have stopped
}

// A History is the record of a run.
type History struct {
	Began         time.Time
	Workloads     []Workload
	Ops           []*Op // ordered by Call
	Subscriptions []*Subscription
}

// Count returns the number of operations with the given outcome.
func (h *History) Count(outcome Outcome) int {
	n := 0
	for _, op := range h.Ops {
		if op.Outcome == outcome {
			n++
		}
	}
	return n
}

// WriteTo writes one line for each operation, with its start and end in seconds since the run began, and then one for
// each subscription.
func (h *History) WriteTo(w io.Writer) (int64, error) {
	var b bytes.Buffer
	fmt.Fprintf(&b, "began at %s\n", h.Began.Format(time.RFC3339Nano))
	for _, op := range h.Ops {
		fmt.Fprintf(&b, "%.4f-%.4f %v\n", op.Start.Sub(h.Began).Seconds(), op.End.Sub(h.Began).Seconds(), op)
	}
	for _, s := range h.Subscriptions {
		fmt.Fprintf(&b, "%v received %v\n", s, s.Messages)
	}
	return b.WriteTo(w)
}

// String returns the operation on one line. The numbers in brackets are Call and Return.
func (op *Op) String() string {
	commands := make([]string, len(op.Commands))
	for i, args := range op.Commands {
		commands[i] = formatCommand(args)
	}
	result := op.Error
	if result == "" && len(op.Replies) > 0 {
		result = formatReply(op.Replies[len(op.Replies)-1])
	}
	return fmt.Sprintf("#%d [%d,%d] client %d at %s, %s, %s: %s => %s", op.ID, op.Call, op.Return, op.Client, op.Addr,
		op.Workload, op.Outcome, strings.Join(commands, "; "), result)
}

func formatCommand(args []string) string {
	quoted := make([]string, len(args))
	for i, arg := range args {
		if quoted[i] = arg; arg == "" || strings.ContainsAny(arg, " \n") {
			quoted[i] = strconv.Quote(arg)
		}
	}
	return strings.Join(quoted, " ")
}

func formatReply(v client.Value) string {
	if v.Nil {
		return "nil"
	}
	if !v.IsAggregate() {
		return string(v.Text)
	}
	elems := make([]string, len(v.Elems))
	for i, e := range v.Elems {
		elems[i] = formatReply(e)
	}
	return "[" + strings.Join(elems, " ") + "]"
}

// A step is an operation's access to one key, in the terms that the checker uses.
type step struct {
	kind   stepKind
	key    string
	value  string
	values []string
	// version is the number of writes that the key had received after the step, or the number of entries that XACK
	// removed.
	version  int
	ttl      time.Duration
	push     bool // a stepAppend is a list push, which waits for the other writes of its pipeline
	observed bool // the fields that come from the reply are set
	skipped  bool // the step follows a failing command in a script, so it must never take effect
	optional bool // the step may be missing from an operation that committed; see checker.applyLoss
}

type stepKind int

const (
	// Steps on append-only keys.
	stepAppend   stepKind = iota // appends value to a list; the reply gives version
	stepCreate                   // sets a string that is written only once, and so is a list of at most one element
	stepAddEntry                 // appends value to a stream
	stepRead                     // the reply gives all values
	stepLast                     // the reply gives the last value, which is "" if there is none
	stepLength                   // the reply gives version

	// Steps on counters. The reply gives version.
	stepIncrement
	stepCount

	// Steps on strings that are overwritten with unique values.
	stepSet
	stepGet

	// Steps on keys that expire. Numbers in replies are stored in version.
	stepSetExpiring // sets value, which expires after ttl
	stepGetExpiring // the reply gives value, which is "" if there is none
	stepDeadline    // the reply gives the expiry in Unix milliseconds, or a negative number
	stepTTL         // the reply gives the time to live in milliseconds, or a negative number
	stepExisting    // in the first of the operation's steps, the reply gives how many of their keys exist

	// The step of TIME, which has no key. The reply gives version in Unix microseconds.
	stepTime

	// Steps on lists from which elements are removed.
	stepPush     // adds value
	stepMove     // moves an element to key; the reply gives value, which is "" after a timeout
	stepPop      // removes an element; the reply gives value, which is "" after a timeout
	stepContents // the reply gives all values

	// Steps on a whole database, whose number is in key.
	stepReplaceKeys // replaces all keys
	stepKeys        // the reply gives all keys in values
	stepKeyCount    // the reply gives the number of keys in version

	// The step on a channel.
	stepPublish // publishes value; the reply gives the number of receivers in version

	// Steps on a consumer group. An entry is written as "ID=value".
	stepDeliver       // reads as the consumer named value; the reply gives at most one entry in values
	stepAck           // acknowledges the ID in value; the reply gives version
	stepEntries       // the reply gives all entries in values
	stepPending       // the reply gives "ID=consumer" in values for each pending entry
	stepLastDelivered // the reply gives the group's last delivered ID in value
)

func (s *step) appends() bool {
	return s.kind == stepAppend || s.kind == stepCreate || s.kind == stepAddEntry
}

func (s *step) writes() bool {
	switch s.kind {
	case stepIncrement, stepSet, stepSetExpiring, stepPush, stepMove, stepPop, stepDeliver, stepAck,
		stepReplaceKeys:
		return true
	default:
		return s.appends()
	}
}
