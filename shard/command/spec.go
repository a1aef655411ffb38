package command

// Spec declares one command, or one subcommand of a container command such as CONFIG or OBJECT. It must not be modified
// once it is in a Table.
type Spec struct {
	Name string // lower case; for a subcommand, without the container's name
	// Number identifies the command in messages between nodes. It must never change, because nodes that run other
	// versions rely on it. A new command gets the next free number; see cmd/server/testdata/numbers.txt. Only tests may
	// leave it 0, because their nodes share one table. The table then assigns a number above all others.
	Number     uint16
	Group      Group
	Module     *ModuleSpec // the module that has the command in Redis, if any; it requires the Module flag
	Since      string      // Redis version that introduced the command
	Summary    string      // one line, for COMMAND DOCS
	Complexity string      // for COMMAND DOCS
	Arity      int         // number of arguments including the name; if negative, the minimum
	Flags      Flag
	ACL        Category // in addition to those implied by Flags; see Spec.Categories
	Keys       []KeySpec
	Tips       []string
	Route      Route
	Merge      Merge
	// NodeScoped limits the command to this node's shards, clients and channels when it arrives on the cluster-mode
	// port. Cluster-mode clients send such a command to every node and merge the replies themselves.
	NodeScoped bool
	// Long, if not nil, reports whether the arguments of a RouteSingle read ask for so much work that it should run in
	// slices from the start. Other reads are sliced only if they exceed their budget on the client's own event loop.
	Long       func(args [][]byte) bool
	Args       []Arg
	History    []Change // for COMMAND DOCS, oldest first
	Deprecated string   // Redis version that deprecated the command, if any
	ReplacedBy string   // what to use instead, for a deprecated command
	SysCmd     bool     // documented as internal to servers and not meant for users
	Subs       []*Spec  // subcommands of a container command
}

// Change is one entry in a command's history.
type Change struct {
	Since       string // Redis version
	Description string
}

// Group is the documentation group of a command, as COMMAND DOCS names it.
type Group string

// The command groups.
const (
	GroupArray        Group = "array"
	GroupBitmap       Group = "bitmap"
	GroupCluster      Group = "cluster"
	GroupConnection   Group = "connection"
	GroupGeneric      Group = "generic"
	GroupGeo          Group = "geo"
	GroupHash         Group = "hash"
	GroupHyperLogLog  Group = "hyperloglog"
	GroupList         Group = "list"
	GroupModule       Group = "module"
	GroupPubSub       Group = "pubsub"
	GroupScripting    Group = "scripting"
	GroupServer       Group = "server"
	GroupSet          Group = "set"
	GroupSortedSet    Group = "sorted-set"
	GroupStream       Group = "stream"
	GroupString       Group = "string"
	GroupTransactions Group = "transactions"
)

// Flag is a set of command flags.
type Flag uint32

// The command flags. The flags before Internal come from Redis and are listed in the order in which COMMAND INFO prints
// them.
const (
	Write Flag = 1 << iota
	ReadOnly
	DenyOOM
	Module
	Admin
	PubSub
	NoScript
	Blocking
	Loading
	Stale
	SkipMonitor
	SkipSlowlog
	Asking
	Fast
	NoAuth
	MayReplicate
	NoMandatoryKeys
	NoAsyncLoading
	NoMulti
	MovableKeys
	AllowBusy

	// Internal marks commands that only Troupe itself runs, as saga steps. Clients cannot call them, and COMMAND does
	// not list them.
	Internal
	// Immediate marks commands that MULTI does not queue.
	Immediate
	// WhileSubscribed marks commands that a RESP2 client may send while it is subscribed.
	WhileSubscribed
	// Debugging marks commands that require enable-debug-command.
	Debugging
	// Sessionless marks RouteLocal commands that a script may run on any goroutine, and a delegated call on any node,
	// because they use no connection state.
	Sessionless
	// BySHA marks commands that run the script whose SHA1 is their first argument.
	BySHA
	// Nondeterministic marks single-key commands whose result could differ on a copy of the key, because it depends on
	// the absolute time, randomness, other keys or how the value is stored. A saga does not run them in its workspace,
	// which holds such copies. TTL is not marked, because a copy keeps the remaining time to live.
	Nondeterministic
	// Enqueues marks the commands with which a client hands work to others: those that push to a list, add to a
	// stream or publish a message. In a pipeline, they wait for the earlier writes that do not have this flag.
	Enqueues
	// ReadsIndex marks steps without a key that read only an index of the shard, and that tolerate the uncommitted
	// changes in it. They take the lock locks.Intent instead of the lock on all keys.
	ReadsIndex
	// Sequenced marks steps whose commands, on a downstream server, depend on keys in other shards. Such a step and all
	// later ones on its shard are sent after all earlier steps of their transaction.
	Sequenced
)

// ExecName is the name of the internal command that runs the commands of a transaction.
const ExecName = "~exec"

// WatchName is the name of the internal command that implements WATCH.
const WatchName = "~watchkeys"

// Watch is a watched key and the version that its shard reported.
type Watch struct {
	DB      int
	Key     []byte
	Version int64
	// KeyPatterns is the generation of the key patterns before the WATCH. In another generation the key may be on
	// another shard, whose versions are unrelated.
	KeyPatterns uint64
}

// Queued is one command between MULTI and EXEC.
type Queued struct {
	Cmd  *Info
	Args [][]byte
}

// Route determines where a command is executed. The router switches on it in exactly one place.
type Route uint8

// The routes.
const (
	RouteRefuse    Route = iota // recognized, but rejected with a clear error
	RouteLocal                  // affects only the connection or this node
	RouteSingle                 // one key on one shard
	RouteFanOut                 // keys on several shards; the replies are merged
	RouteBroadcast              // every shard; the replies are merged
	RouteSaga                   // a saga program that spans shards
	RouteCatalog                // changes the catalog
)

// Merge determines how the replies to a RouteFanOut or RouteBroadcast command are combined.
type Merge uint8

// The merge policies.
const (
	MergeNone    Merge = iota
	MergeSum           // integers are summed
	MergeOK            // every reply must be OK
	MergeConcat        // arrays are concatenated
	MergeInOrder       // one reply per key, in key order
)

// KeyAccess is a set of flags that describe what a command does with the keys of a key spec.
type KeyAccess uint16

// Key spec flags, as COMMAND INFO names them. RW, RO, OW and RM stand for read-write, read-only, overwrite and remove.
const (
	RW KeyAccess = 1 << iota
	RO
	OW
	RM
	Access
	Update
	Insert
	Delete
	NotKey
	Incomplete
	VariableFlags
)

// KeySpec describes where keys appear among the arguments. Position 0 is the command name or, for a subcommand, the
// name of its container.
type KeySpec struct {
	Access KeyAccess
	Begin  Begin
	Find   Find
	Notes  string
}

// Begin describes where the search for keys starts: at Index or, if Keyword is not empty, after that keyword. The
// search for the keyword starts at position StartFrom; a negative StartFrom counts from the end. The zero value means
// that only command-specific code can locate the keys.
type Begin struct {
	Index     int
	Keyword   string
	StartFrom int
}

// Find describes how to find the keys, starting from the position given by Begin.
//
// If ByCount is set, the key count is at offset KeyNum and the first key is at offset First. Otherwise the keys form a
// range that ends at offset Last; a negative Last counts from the end of the arguments. As in Redis, a nonzero Limit
// restricts the range to the first 1/Limit of the remaining arguments. The zero value means that only command-specific
// code can locate the keys.
type Find struct {
	ByCount bool
	Last    int
	Step    int
	Limit   int
	KeyNum  int
	First   int
}

// Key1 returns the key specs of a command whose only key is argument 1.
func Key1(access KeyAccess) []KeySpec {
	return []KeySpec{{Access: access, Begin: Begin{Index: 1}, Find: Find{Step: 1}}}
}

// ArgType is the type of a documented argument.
type ArgType string

// The argument types of COMMAND DOCS.
const (
	ArgString    ArgType = "string"
	ArgInteger   ArgType = "integer"
	ArgDouble    ArgType = "double"
	ArgKey       ArgType = "key"
	ArgPattern   ArgType = "pattern"
	ArgUnixTime  ArgType = "unix-time"
	ArgPureToken ArgType = "pure-token"
	ArgOneOf     ArgType = "oneof"
	ArgBlock     ArgType = "block"
)

// Arg documents one argument. Arguments of type ArgOneOf and ArgBlock have nested arguments.
type Arg struct {
	Name          string
	Display       string // how a synopsis shows the argument, if that differs from Name
	Type          ArgType
	KeySpec       int // index into Spec.Keys; 0 means none unless Type is ArgKey
	Token         string
	Since         string
	Deprecated    string // Redis version that deprecated the argument
	Optional      bool
	Multiple      bool
	MultipleToken bool
	Args          []Arg
}

// Category is a set of ACL categories.
type Category uint32

// The ACL categories in Redis's order.
const (
	CatKeyspace Category = 1 << iota
	CatRead
	CatWrite
	CatSet
	CatSortedSet
	CatList
	CatHash
	CatString
	CatArray
	CatBitmap
	CatHyperLogLog
	CatGeo
	CatStream
	CatPubSub
	CatAdmin
	CatFast
	CatSlow
	CatBlocking
	CatDangerous
	CatConnection
	CatTransaction
	CatScripting
	CatJSON
	CatBloom
	CatCuckoo
	CatCMS
	CatTopK
	CatTDigest
	CatTimeSeries
	CatSearch
)
