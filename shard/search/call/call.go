// Package call separates the search commands from the cluster. A command is parsed into a Call, whose coordinator
// exchanges messages with one Server for each part of an index. The driver that carries those messages chooses the
// snapshot, and handles failures and timeouts. The package also implements FT.SEARCH and the reply of FT.INFO.
//
// An error that is meant for the client is a reply.Error.
package call

import (
	"time"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/index"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/work"
)

// Parser parses a whole command, which has at least the arguments that its arity requires. It runs on the coordinator
// and on each other node. The Call may refer to args.
type Parser func(def *schema.Index, args [][]byte, env Env) (Call, error)

// Env holds what the meaning of a command depends on, apart from its arguments and its index. It is equal on all nodes.
type Env struct {
	Settings *Settings // nil for the defaults
	RESP3    bool
	Host     Host // the exception, which only FT.PROFILE uses
	// Definitions has the synonyms and dictionaries. Only a Server may rely on it, because a coordinator can have nil.
	Definitions *keyspace.Definitions
}

// Host is the node that parses a command.
type Host interface {
	work.Clock
	Name() string
}

// Call is a parsed command. It is immutable, because the driver can abandon an attempt and start another.
type Call interface {
	// Requests returns the searches that the servers may run. The driver sums their statistics over all parts.
	Requests() []*index.Request
	// Timeout returns the time limit of the call, or 0 if the client has asked for the maximum.
	Timeout() time.Duration
	// Coordinate computes the reply. After an error, the caller discards what was written to out.
	Coordinate(parts Parts, budget *work.Budget, out *reply.Writer) error
	// NewServer returns the server for one part in one attempt.
	NewServer(r Reader) Server
}

// PageBytes is the size at which a server ends a response, and leaves the rest for another round.
const PageBytes = 1 << 20

// Parts connects a coordinator to its servers.
type Parts interface {
	Len() int
	// Elapsed returns the time since the call began.
	Elapsed() time.Duration
	// Round sends each part its request, and waits for the responses, which the caller then owns. A nil request skips
	// its part. The first round must skip none.
	Round(requests [][]byte) (responses [][]byte, err error)
}

// Server answers the requests for one part. It may keep state between rounds, but must not reuse a response.
type Server interface {
	Serve(request []byte, budget *work.Budget) (response []byte, err error)
}

// Reader reads one node's part of an index at a snapshot.
type Reader interface {
	// Match runs the request at the given position in Call.Requests.
	Match(request int) (index.Result, error)
	// Inspect runs f under the index's read lock. f may spend work, but must not call Load.
	Inspect(f func(*index.Index) error) error
	// Load runs f under the lock of the document's shard, so f must be short and copy what it needs.
	Load(hit index.Hit, f func(document.Document) error) error
	// View returns the entries of the snapshot.
	View() index.View
	// Now returns the time for expiry, in Unix milliseconds.
	Now() int64
}
