package participant

import (
	"encoding/binary"
	"errors"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// What the node's log has about a participant that is prepared, besides its changes (changelog.Log.Prepare):
//
//	aboutVersion, the number of participants, their processes, and each lock:
//	its shard, its database or allKeys, the length of its key, its key
//
// all numbers as varints. Locks of keys that were only read are there too: the saga may still commit, and
// until then nobody may change what it has seen.
const (
	metadataVersion = 1
	allKeys         = keyspace.Databases
)

// record is what a participant keeps for the log.
type logState struct {
	logged        bool   // there was a log when it began
	locks         []byte // those that its tasks have needed, as above
	prepareLogged bool   // the log says that it is prepared, and not yet how that has ended
	wrote         bool   // it has changed something
}

// add adds the locks of a round's work.
func (r *logState) addLocks(work []engine.Work) {
	for i := range work {
		work[i].EachLock(func(key locks.Key) {
			db := uint64(key.DB)
			if key.All {
				db = allKeys
			}
			r.locks = binary.AppendUvarint(r.locks, uint64(work[i].Shard))
			r.locks = binary.AppendUvarint(r.locks, db)
			r.locks = binary.AppendUvarint(r.locks, uint64(len(key.Name)))
			r.locks = append(r.locks, key.Name...)
		})
	}
}

// id returns the log's identity of a participant.
func (n *Participants) logID(p *participant) changelog.Saga {
	return changelog.Saga{ID: uint64(p.saga), Attempt: p.attempt, InheritedFrom: uint64(n.incarnation)}
}

// about returns what the log is to have about p.
func (p *participant) prepareMetadata() []byte {
	b := binary.AppendUvarint([]byte{metadataVersion}, uint64(len(p.undecided)))
	for _, q := range p.undecided {
		b = binary.AppendUvarint(b, uint64(q))
	}
	return append(b, p.logState.locks...)
}

// Promise is what the log has about a participant that was prepared when the node's process ended.
type PrepareRecord struct {
	Saga         engine.SagaID
	Attempt      uint64
	Incarnation  topology.IncarnationID // that has promised, if the node has taken that over from it; 0: the node's own did
	Participants []topology.IncarnationID
	Locks        map[int][]locks.Key // by shard
}

var errBadMetadata = errors.New("participant: the log says of a prepared saga what this version cannot read")

// ReadPromise reads what the log has about a participant.
func ParsePrepareRecord(id changelog.Saga, metadata []byte) (*PrepareRecord, error) {
	p := &PrepareRecord{Saga: engine.SagaID(id.ID), Attempt: id.Attempt, Incarnation: topology.IncarnationID(id.InheritedFrom), Locks: map[int][]locks.Key{}}
	r := metadataReader{rest: metadata}
	if version := r.uvarint(); version != metadataVersion {
		return nil, errBadMetadata
	}
	for n := r.uvarint(); n > 0 && !r.bad; n-- {
		p.Participants = append(p.Participants, topology.IncarnationID(r.uvarint()))
	}
	for len(r.rest) > 0 && !r.bad {
		shard, db, name := int(r.uvarint()), r.uvarint(), r.string()
		key := locks.Key{All: true}
		if db != allKeys {
			key = locks.Key{DB: uint8(db), Name: name}
		}
		if db > allKeys {
			r.bad = true
		}
		p.Locks[shard] = append(p.Locks[shard], key)
	}
	if r.bad {
		return nil, errBadMetadata
	}
	return p, nil
}

type metadataReader struct {
	rest []byte
	bad  bool
}

func (r *metadataReader) uvarint() uint64 {
	n, used := binary.Uvarint(r.rest)
	if used <= 0 {
		r.rest, r.bad = nil, true
		return 0
	}
	r.rest = r.rest[used:]
	return n
}

func (r *metadataReader) string() string {
	n := r.uvarint()
	if n > uint64(len(r.rest)) {
		r.rest, r.bad = nil, true
		return ""
	}
	text := string(r.rest[:n])
	r.rest = r.rest[n:]
	return text
}
