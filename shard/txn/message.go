package txn

import "slices"

// Message is a message between a home and one or more participants. It is addressed to shards, and each node routes it
// by its topology.
type Message struct {
	Kind Kind
	// Home is the home that sends or receives the message. Its epoch is that of the sender, or the one in the request
	// that the message answers.
	Home ShardEpoch
	// Shards lists the participants that receive or send the message. In a Commit, each epoch is the one in which the
	// participant prepared. In a Report, it is the sender's current epoch.
	Shards []ShardEpoch
	// Relay asks for the message and its response to be sent through a third node as well, because the direct route may
	// be broken. Forwarded is set by a node that passes the message on, which happens at most once.
	Relay, Forwarded bool

	Txn ID // in a Commit or an Ack
	// Saga, if not 0 in a Commit, lets the receiving node discard its record of the saga's requests at once.
	Saga    uint64
	Version Version // in a Commit

	Progress Progress  // in a Status
	Versions []Version // in a Status, one for each ID in Progress.Committed

	// LostBefore is the result of Catalog.LostBefore for the sender of a Sweep or a Report.
	LostBefore uint64
	// Prepared and Done, in a Report, list the sender's entries from the epochs that the sweep covers.
	Prepared []Vote
	Done     []ID
}

// Kind is the type of a Message.
type Kind uint8

// The kinds. Each request is followed by its response.
const (
	Commit Kind = iota // The transaction has committed.
	Ack                // The participants are no longer prepared for it.
	Ask                // What has become of the home's transactions?
	Status             // See Progress.
	Sweep              // The home has lost data. Which of its transactions are prepared or done?
	Report             // These are.
	numKinds
)

func (k Kind) String() string {
	return [...]string{"Commit", "Ack", "Ask", "Status", "Sweep", "Report"}[k]
}

// ToHome reports whether messages of this kind go from a participant to a home.
func (k Kind) ToHome() bool { return k == Ack || k == Ask || k == Report }

// Vote tells a sweep about a prepared transaction.
type Vote struct {
	ID           ID
	Participants []ShardEpoch // see Prepared.Participants
}

// Progress is the state of a home's transactions at one instant.
type Progress struct {
	Next               ID   // the next ID that the home will issue
	Pending, Committed []ID // sorted
}

// Finished reports whether a transaction of the home was aborted, or was committed and acknowledged by all of its
// participants. Once that is true it stays true, so it does not matter how old p is.
func (p *Progress) Finished(id ID) bool {
	return id.Compare(p.Next) < 0 && !contains(p.Pending, id) && !contains(p.Committed, id)
}

func contains(sorted []ID, id ID) bool {
	_, found := slices.BinarySearchFunc(sorted, id, ID.Compare)
	return found
}

func (p *Progress) append(dst []byte) []byte {
	return appendList(appendList(appendID(dst, p.Next), p.Pending, appendID), p.Committed, appendID)
}

func (r *reader) progress() Progress {
	return Progress{Next: r.id(), Pending: r.ids(), Committed: r.ids()}
}

// Clone returns a copy of m that stays valid when Shards is reused. The other lists never change.
func (m *Message) Clone() *Message {
	clone := *m
	clone.Shards = slices.Clone(m.Shards)
	return &clone
}

// Append appends the encoding of m to dst.
func (m *Message) Append(dst []byte) []byte {
	dst = appendBool(appendBool(append(dst, byte(m.Kind)), m.Relay), m.Forwarded)
	dst = appendList(appendShardEpoch(dst, m.Home), m.Shards, appendShardEpoch)
	switch m.Kind {
	case Commit, Ack:
		dst = AppendVersion(appendUint(appendID(dst, m.Txn), m.Saga), m.Version)
	case Status:
		dst = m.Progress.append(dst)
		for _, v := range m.Versions {
			dst = AppendVersion(dst, v)
		}
	case Sweep, Report:
		dst = appendList(appendUint(dst, m.LostBefore), m.Done, appendID)
		dst = appendList(dst, m.Prepared, func(dst []byte, v Vote) []byte {
			return appendList(appendID(dst, v.ID), v.Participants, appendShardEpoch)
		})
	}
	return dst
}

// Parse decodes b into m for a cluster with the given number of shards. It reuses the memory of m.Shards and does not
// retain b. The only error is ErrMalformed.
func (m *Message) Parse(b []byte, shards int) error {
	r := reader{rest: b, shards: shards}
	*m = Message{
		Kind: Kind(r.below(int(numKinds))), Relay: r.bool(), Forwarded: r.bool(),
		Home: r.shardEpoch(), Shards: r.shardEpochs(m.Shards[:0]),
	}
	switch m.Kind {
	case Commit, Ack:
		m.Txn, m.Saga, m.Version = r.id(), r.uint(), r.version()
		if m.Txn.Home != m.Home.Shard {
			r.fail()
		}
	case Status:
		if m.Progress = r.progress(); m.Progress.Next.Home != m.Home.Shard {
			r.fail()
		}
		for range m.Progress.Committed {
			m.Versions = append(m.Versions, r.version())
		}
	case Sweep, Report:
		m.LostBefore, m.Done = r.uint(), r.ids()
		for n := r.length(); n > 0 && !r.failed; n-- {
			m.Prepared = append(m.Prepared, Vote{ID: r.id(), Participants: r.shardEpochs(nil)})
		}
	}
	if len(m.Shards) == 0 {
		r.fail()
	}
	return r.end()
}
