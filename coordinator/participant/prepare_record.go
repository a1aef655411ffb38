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

// A prepare record (see changelog.Log.Prepare) holds the participant's changes and the following metadata:
//
//	metadataVersion, the number of participants, their incarnations, and for each lock:
//	its shard, its database or allKeys, the length of its key, and the key
//
// All numbers are varints. Read locks are included, because the saga may still commit and the keys that it has read
// must not change until then.
const (
	metadataVersion = 1
	allKeys         = keyspace.Databases
)

// logState is what a participant tracks for the log.
type logState struct {
	logged        bool   // The node had a log when the participant started.
	locks         []byte // the locks of its tasks, encoded as in the metadata
	prepareLogged bool   // The log has its prepare record but not yet its outcome.
	wrote         bool   // It has changed data.
}

// addLocks encodes the locks that a round's work needs.
func (s *logState) addLocks(work []engine.Work) {
	for i := range work {
		work[i].EachLock(func(key locks.Key) {
			db := uint64(key.DB)
			if key.All {
				db = allKeys
			}
			s.locks = binary.AppendUvarint(s.locks, uint64(work[i].Shard))
			s.locks = binary.AppendUvarint(s.locks, db)
			s.locks = binary.AppendUvarint(s.locks, uint64(len(key.Name)))
			s.locks = append(s.locks, key.Name...)
		})
	}
}

// logID returns the ID under which a participant appears in the log.
func (ps *Participants) logID(p *participant) changelog.Saga {
	return changelog.Saga{ID: uint64(p.saga), Attempt: p.attempt, InheritedFrom: uint64(ps.incarnation)}
}

// prepareMetadata returns the metadata for the participant's prepare record.
func (p *participant) prepareMetadata() []byte {
	b := binary.AppendUvarint([]byte{metadataVersion}, uint64(len(p.undecided)))
	for _, q := range p.undecided {
		b = binary.AppendUvarint(b, uint64(q))
	}
	return append(b, p.logState.locks...)
}

// PrepareRecord describes a participant that was prepared when its process died.
type PrepareRecord struct {
	Saga         engine.SagaID
	Attempt      uint64
	Incarnation  topology.IncarnationID // the adopted incarnation that prepared it, or 0 for this node
	Participants []topology.IncarnationID
	Locks        map[int][]locks.Key // by shard
}

var errBadMetadata = errors.New("participant: prepare record is corrupt or has an unsupported version")

// ParsePrepareRecord decodes the metadata of a prepare record in the log.
func ParsePrepareRecord(id changelog.Saga, metadata []byte) (*PrepareRecord, error) {
	p := &PrepareRecord{Saga: engine.SagaID(id.ID), Attempt: id.Attempt,
		Incarnation: topology.IncarnationID(id.InheritedFrom), Locks: map[int][]locks.Key{}}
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
