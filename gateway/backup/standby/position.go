package standby

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/archive"
)

// position says what a shard's keys are. A shard stores it as one line of JSON, and the shard of slot 0 stores the
// details after that line.
type position struct {
	Standby string        `json:"standby"` // the admission.Upstream.ID under which it was written
	Content content       `json:"content"`
	Point   archive.Stamp `json:"point"`
	// Source is the owner ID of the point. A promoted position has it only if the promotion must fence that owner.
	Source string `json:"source,omitempty"`
	Nonce  string `json:"nonce"` // makes each position unique, even if a point is loaded twice
}

// content says how a shard's keys relate to the point in its position.
type content string

const (
	partial  content = "partial" // The point is being loaded.
	complete content = "complete"
	promoted content = "promoted" // Clients may have written since, so no job with this ID may change the keys.
)

func (p *position) encode() string {
	text, _ := json.Marshal(p) // The encoding of these types cannot fail.
	if p.Content == partial {
		return keyspace.PartialPrefix + string(text)
	}
	return string(text)
}

// details is what only the shard of slot 0 stores about a point. Each field is one line of JSON, or is empty.
type details struct {
	Cursor []byte // see archive.Cursor.Encode
	State  []byte // the source's users and settings
}

// view describes the positions of several shards at one instant.
type view struct {
	// Positions holds the distinct encoded positions in order. A shard that has none contributes "".
	Positions []string
	details
	Keys int64
}

// add adds a shard, given what it stores.
func (v *view) add(stored string, hasSlotZero bool, keys int64) {
	encoded, rest, _ := strings.Cut(stored, "\n")
	if i, found := slices.BinarySearch(v.Positions, encoded); !found {
		v.Positions = slices.Insert(v.Positions, i, encoded)
	}
	if hasSlotZero {
		v.Cursor, v.State, _ = bytes.Cut([]byte(rest), []byte("\n"))
	}
	v.Keys += keys
}

// summary is equal for two views exactly if they have the same positions.
func (v *view) summary() string { return strings.Join(v.Positions, "\n") }

// newest returns the position with the latest point among those that satisfy match, or nil if there is none.
func (v *view) newest(match func(*position) bool) (newest *position) {
	for _, encoded := range v.Positions {
		p := &position{}
		if json.Unmarshal([]byte(strings.TrimPrefix(encoded, keyspace.PartialPrefix)), p) == nil && match(p) &&
			(newest == nil || p.Point.Number > newest.Point.Number) {
			newest = p
		}
	}
	return newest
}

// served returns the position of all shards if they have the same complete point, and nil otherwise.
func (v *view) served() *position {
	if len(v.Positions) != 1 {
		return nil
	}
	return v.newest(func(p *position) bool { return p.Content == complete })
}

// promotion returns the position with which the standby with the given ID has been promoted, or nil.
func (v *view) promotion(id string) *position {
	return v.newest(func(p *position) bool { return p.Standby == id && p.Content == promoted })
}

// hasOwnKeys reports whether the cluster has keys that did not come from an archive.
func (v *view) hasOwnKeys() bool {
	return v.Keys > 0 && v.newest(func(p *position) bool { return p.Content != promoted }) == nil
}
