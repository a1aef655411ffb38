package phases

import (
	"errors"
	"fmt"
)

// Phase is the stage of an import that its operator sees.
type Phase string

// The phases. Their values are a part of the reply to TROUPE IMPORT.
const (
	None       Phase = "none"       // no import is in progress
	Connecting Phase = "connecting" // also while waiting for the snapshot, or reconnecting
	Copying    Phase = "copying"
	Following  Phase = "following"
	Failed     Phase = "failed" // final; the import is not retried
	Done       Phase = "done"
)

// Step is something that a Machine asks its driver to do. The driver passes the result to Machine.Finished.
type Step uint8

// The steps. Stopping or switching the import interrupts all of them but RollBack, Reopen, Close, End and Withdraw.
const (
	NoStep       Step = iota
	Receive           // begins an attempt, and receives and decodes all of the source's data
	Preserve          // takes a restore point and a snapshot of the existing data
	BeginLoading      // makes all nodes refuse to read keys
	Load              // replaces the existing data with the received data
	RollBack          // replaces the partly loaded data with the preserved data
	Reopen            // lets all nodes read the preserved data again
	Follow            // starts the links, which then cause calls of LinkChanged and AttemptFailed
	PublishUp         // tells all nodes that the data follows the source
	PublishDown       // tells all nodes that the data is complete, but may be stale
	Close             // stops the links, and frees everything that the attempt holds
	Wait              // waits for Machine.RetryDelay
	End               // ends the import in the catalog, so that clients can write
	Withdraw          // is like End, but fails with ErrIncomplete if the catalog says that the data is incomplete
	Exit              // has no result, and is the last step
)

var stepNames = [...]string{
	"none", "receive", "preserve", "begin-loading", "load", "roll-back", "reopen", "follow", "publish-up",
	"publish-down", "close", "wait", "end", "withdraw", "exit",
}

// String returns the name of the step.
func (s Step) String() string { return stepNames[s] }

// Result is the outcome of a step, or the reason why an attempt has ended. The zero value is a success.
type Result struct {
	Err  error
	Kind FailureKind
}

// FailureKind says whether another attempt can succeed.
type FailureKind uint8

// The kinds of failure.
const (
	Transient    FailureKind = iota
	Fatal                    // The error would recur.
	PSYNCRefused             // The error would recur, unless the source is read with SCAN and DUMP.
)

// Task is work that an operator requests while the cluster follows the source.
type Task uint8

// The tasks.
const (
	noTask Task = iota
	Check
	Switch
)

var (
	// ErrStopped is the error of an import that has been stopped or replaced.
	ErrStopped = errors.New("the import was stopped")
	// ErrIncomplete follows the error of an import from files that has left the data incomplete. Such an import stays
	// in the catalog, so that clients are refused and no restore point is taken until an operator has decided what to
	// do.
	ErrIncomplete = errors.New("the cluster has only a part of the keys and refuses clients; repeat the import, or " +
		"the restore with --replace, or accept the loss with `troupe import stop`")

	errBusy        = errors.New("a check or a switch is already in progress")
	errHistoryLost = errors.New("the importing node has restarted, and without PSYNC it cannot tell whether the " +
		"source still has its data. The cluster keeps its copy, which importing again would replace")
)

// NotFollowing returns the error for a task that is requested in the wrong phase.
func NotFollowing(p Phase) error {
	return fmt.Errorf("the cluster is not currently following the source (%s); see `troupe import status`", p)
}
