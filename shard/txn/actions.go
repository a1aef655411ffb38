package txn

// TickMillis is the interval in milliseconds at which the state machines expect a tick. They measure time only by
// counting ticks, so neither a pause nor a jump of the clock can cause a timeout. A timeout that comes early is
// safe, because it only repeats a message, fails a waiting command, or aborts a transaction that is still undecided.
const TickMillis = 100

// TrimTicks is the interval, in ticks, at which Participant.Trim should be called.
const TrimTicks = 10

// Timeouts, in ticks.
const (
	// resendTicks is the interval at which an unanswered Commit, Ask or Sweep is repeated.
	resendTicks = 2
	// relayTicks is how long a message stays unanswered before it is also relayed through a third node.
	relayTicks = 4
	// pendingTicks is how long a home keeps an ID pending without hearing from its coordinator.
	// failedPendingTicks applies instead once the catalog has recorded the coordinator's failure. It is not 0, because
	// a node that has left the cluster may still be completing its transactions.
	pendingTicks       = 15
	failedPendingTicks = 2
	// inDoubtTicks is how long a home must be silent before commands stop waiting for the keys of its transactions.
	// inDoubtTicksWithReplica applies instead while the home can fail over, because waiting is then worthwhile.
	inDoubtTicks            = 30
	inDoubtTicksWithReplica = 100
)

// Actions collects the outputs of a Home or a Participant. The caller must carry them out in the order of the fields,
// before the shard does anything else.
type Actions struct {
	// Log holds the changes that have been made to the Tables, in the format of Tables.Apply. They must be appended to
	// the shard's log as one record.
	Log []byte
	// Updates lists the prepared transactions whose state has changed.
	Updates []Update
	// Send lists the messages to send.
	Send []Message
}

// Reset empties a, and keeps its memory unless it is unusually large.
func (a *Actions) Reset() {
	const maxReusedBytes = 64 << 10
	if a.Log = a.Log[:0]; cap(a.Log) > maxReusedBytes {
		a.Log = nil
	}
	clear(a.Send)
	a.Updates, a.Send = a.Updates[:0], a.Send[:0]
}

// Update tells a shard what has become of a transaction that is prepared on it.
type Update struct {
	Saga    uint64 // see Prepared.Saga
	State   State
	Version Version // set if State is Committed
}

// State is what a participant knows about the outcome of a prepared transaction.
type State uint8

// The states.
const (
	Waiting   State = iota // The outcome is not known here yet, and commands wait for the locks.
	InDoubt                // The home is not responding, so nothing should wait for the transaction's locks.
	Committed              // The changes must be made final and the locks released.
	Aborted                // The changes must be rolled back and the locks released.
)

func (s State) String() string { return [...]string{"waiting", "in doubt", "committed", "aborted"}[s] }
