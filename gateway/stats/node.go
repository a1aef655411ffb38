package stats

// Node is what one node tells of itself. Its JSON is for programs, so names stay.
type Node struct {
	Number         int      `json:"node"`
	At             int64    `json:"at"`      // its clock, Unix milliseconds
	Started        int64    `json:"started"` // Unix milliseconds
	Version        string   `json:"version"`
	ConsolePort    int      `json:"console"` // the port of its page, 0: it has none
	Processors     int      `json:"processors"`
	MemoryLimit    int64    `json:"limit"`   // bytes of memory that it may use: maxmemory, or that of its container; 0: there is no such limit
	MachineMemory  int64    `json:"machine"` // bytes of memory that its machine has
	BlockedClients int64    `json:"waiting"` // clients that wait in a blocking command
	Shards         []Shard  `json:"shards"`  // those that it serves
	History        Series   `json:"past"`
	HotKeys        []HotKey `json:"hot"` // keys that take much of its clients' time
	Vitals         Vitals   `json:"vitals"`
	Jobs           []Job    `json:"jobs"`
	Details
}

// Vitals are what a node's health is judged by, beside its load.
type Vitals struct {
	Trend
	Connectivity
	Import          *Import `json:"import,omitempty"` // nil: the cluster follows no master
	MaxClients      int     `json:"max_clients"`
	MaxOutputBuffer int64   `json:"unsent"`     // the most bytes that a client has not read
	Evicts          bool    `json:"evicts"`     // at maxmemory it removes keys, so that being full is its usual state
	DiskUsage       float64 `json:"disk"`       // which part of the disk of its log is used, from 0 to 1
	DiskFull        bool    `json:"disk_full"`  // the disk takes no changes
	TooFewReplicas  bool    `json:"few_copies"` // writes are refused for min-replicas-to-write
	SyncMillis      int64   `json:"sync"`       // milliseconds that the last sync of its log took
	SaveFailed      bool    `json:"save_failed"`
	Panics          uint64  `json:"panics"`  // defects that it has survived
	LargestKey      KeySize `json:"largest"` // key, as of a survey in the last minutes
	AlertSilence    string  `json:"silence"` // the setting alert-silence
	KeyTime         float64 `json:"hot"`     // seconds a second that commands on keys took, of which Node.Hot has parts

	Memory MemoryVitals `json:"memory"`

	// Unloaded is a snapshot file on the node with data that the cluster has not loaded, or nil.
	Unloaded *SnapshotFile `json:"unloaded_snapshot,omitempty"`
}

// SnapshotFile is an RDB file on a node.
type SnapshotFile struct {
	Path     string `json:"path"`
	Modified int64  `json:"modified"` // Unix milliseconds
}

// MemoryVitals are the limits on a node's memory. Sizes are in bytes, and a limit of 0 means that there is none.
type MemoryVitals struct {
	MaxMemory int64  `json:"maxmemory"`
	Policy    string `json:"policy"`    // maxmemory-policy
	Container int64  `json:"container"` // the limit of its control group
	Resident  int64  `json:"resident"`  // the physical memory of its process
	// FullestShard is the shard that has used the largest fraction of data.Capacity, and ShardUtilization is that fraction.
	FullestShard     int     `json:"fullest_shard"`
	ShardUtilization float64 `json:"shard_utilization"`
}

// Ways are how a node gets to the others.
type Connectivity struct {
	CertExpiry int64 `json:"cert_ends"` // Unix milliseconds, 0: it has no certificate for other nodes
	// Unreached are the nodes that are not down and to which it has no way, by their numbers, each with for how many milliseconds.
	Unreachable map[int]int64 `json:"unreached,omitempty"`
}

// Job is something long that a node is doing.
type Job struct {
	Name   string `json:"what"` // it stays the same while the job runs
	Reason string `json:"why"`
	Unit   string `json:"unit"` // of Done and Left, such as keys
	Done   int64  `json:"done"` // as far as the node knows, so at least
	Left   int64  `json:"left"`
}

// OtherKeys as a Job's Left stands for all keys of the cluster that are not done.
const RemainingKeys = -1

// Details are told only if they are asked for.
type Details struct {
	Commands  []Command `json:"commands,omitempty"`
	KeySurvey *Survey   `json:"names,omitempty"`
	Log       []LogLine `json:"log,omitempty"`
}

// Command is what became of one command since the node started, or its statistics were reset.
type Command struct {
	Name    string   `json:"name"` // config get
	Calls   uint64   `json:"calls"`
	Nanos   uint64   `json:"nanos"`
	Latency []uint32 `json:"took"` // as in Series: class, count, class, count …
}

// Shard is what one shard has.
type Shard struct {
	Shard int   `json:"shard"`
	Keys  int64 `json:"keys"`
	Bytes int64 `json:"bytes"`
	Rate  int64 `json:"rate"` // commands a second, steps of those with several keys included
}

// Add adds the counts of another node.
func (c *Command) Add(other *Command) {
	c.Calls += other.Calls
	c.Nanos += other.Nanos
	var all Histogram
	all.addPairs(c.Latency)
	all.addPairs(other.Latency)
	c.Latency = all.Pairs()
}

// Import is what a node knows of the import under way.
type Import struct {
	Source    string `json:"source"`
	Following bool   `json:"follows"` // all keys have come, and the link is up
	Problem   string `json:"problem"`
	Local     bool   `json:"here"` // the node runs it, and knows the fields below
	Checking  bool   `json:"checking"`
	Equal     bool   `json:"equal"` // by the last check
	FullSync  *Job   `json:"-"`     // nil: no keys are being copied
}
