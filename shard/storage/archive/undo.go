package archive

import (
	"regexp"

	"github.com/troupedb/troupe/shard/keyspace"
)

// Undo says how to reverse an Event: by swapping databases back, and then restoring a part of Event.RestoreTo.
type Undo struct {
	Swaps     []uint8 `json:"swaps,omitempty"` // pairs of databases, in the order in which to swap them
	Databases []uint8 `json:"databases,omitempty"`
	Slots     string  `json:"slots,omitempty"`     // limits Databases to a list such as 0-1023,5000
	Libraries string  `json:"libraries,omitempty"` // the name of a function library, or * for all
	// Replace means that all keys and libraries were replaced, and not only deleted.
	Replace bool `json:"replace,omitzero"`
	// Stale means that the point may lack writes that were acknowledged before the event's command was sent.
	Stale bool `json:"stale,omitzero"`
	// Node is the node that has received the command. It is zero if that has no TCP port.
	Node Endpoint `json:"node,omitzero"`
}

// Endpoint says how clients reach a node.
type Endpoint struct {
	Host     string `json:"host"`
	Port     int    `json:"port"`
	TLS      bool   `json:"tls,omitzero"`
	Password bool   `json:"password,omitzero"` // The node requires one.
}

// Restores reports whether the undo needs a restore point.
func (u *Undo) Restores() bool { return u.Replace || len(u.Databases) > 0 || u.Libraries != "" }

// maxUndoBytes limits the texts of an Undo. It suffices for a list of every other one of 1,024 shards.
const maxUndoBytes = 8 << 10

var undoText = regexp.MustCompile(`^[\w.:%,*-]*$`)

// Valid reports whether an Undo from an archive is safe to show as a command.
func (u *Undo) Valid() bool {
	text := u.Slots + u.Libraries + u.Node.Host
	return len(u.Swaps)%2 == 0 && len(u.Swaps) < 2*keyspace.Databases && len(u.Databases) <= keyspace.Databases &&
		len(text) <= maxUndoBytes && undoText.MatchString(text)
}
