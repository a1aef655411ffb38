package stats

import (
	"time"

	"github.com/troupedb/troupe/gateway/node/audit"
)

// NodeReport is a node's report about itself. Its JSON field names are a stable interface.
type NodeReport struct {
	Number         int      `json:"node"`
	At             int64    `json:"at"`      // the node's clock, in Unix milliseconds
	Started        int64    `json:"started"` // Unix milliseconds
	Epoch          uint64   `json:"epoch"`   // the catalog epoch that the node has applied
	Version        string   `json:"version"`
	ConsolePort    int      `json:"console_port"` // 0 if the console is disabled
	Processors     int      `json:"processors"`
	MemoryLimit    int64    `json:"memory_limit"`    // maxmemory or the container's limit, in bytes; 0 if there is none
	MachineMemory  int64    `json:"machine_memory"`  // physical memory of the machine, in bytes
	BlockedClients int64    `json:"blocked_clients"` // clients waiting in a blocking command
	Shards         []Shard  `json:"shards"`          // the shards that the node serves
	Indexes        []Index  `json:"indexes,omitempty"`
	History        Series   `json:"history"`
	HotKeys        []HotKey `json:"hot_keys"` // the keys with the largest share of command time
	Vitals         Vitals   `json:"vitals"`
	Jobs           []Job    `json:"jobs"`
	LastAbort      Abort    `json:"last_abort,omitzero"`
	// DataEvents holds the latest flushes and restores of the node's clients, oldest first.
	DataEvents []audit.DataEvent `json:"data_events,omitempty"`
	Details
	// ClockOffset is not part of the report, but is set by its recipient; see Received.
	ClockOffset ClockOffset `json:"-"`
}

// ClockOffset bounds how far a node's clock is ahead of another clock, in milliseconds.
type ClockOffset struct{ Min, Max int64 }

// Received sets ClockOffset from the times, by the recipient's clock, at which the report was requested and received.
func (n *NodeReport) Received(requested, received time.Time) {
	n.ClockOffset = ClockOffset{Min: n.At - received.UnixMilli(), Max: n.At - requested.UnixMilli()}
}

// Abort says why a node gave up moving or splitting one of its shards.
type Abort struct {
	Move  uint64 `json:"move"`  // the ID of the move or split
	Cause string `json:"cause"` // a sentence fragment
}

// Vitals holds the inputs to a node's health checks, other than the load in NodeReport.History.
type Vitals struct {
	Trend
	Connectivity
	Credentials
	Import  *Import  `json:"import,omitempty"`  // nil if no import is in progress
	Backup  *Backup  `json:"backup,omitempty"`  // nil if backups are off
	Standby *Standby `json:"standby,omitempty"` // nil unless the cluster is a standby
	// Superseded means that the cluster refuses writes because its standby has been promoted.
	Superseded bool `json:"superseded,omitempty"`
	// PromotionPending means that the cluster has been promoted, but has not recorded that in the archive yet.
	PromotionPending bool    `json:"promotion_pending,omitempty"`
	MaxClients       int     `json:"max_clients"`
	MaxOutputBuffer  int64   `json:"max_output_buffer"` // the largest client output buffer, in bytes
	Evicts           bool    `json:"evicts"`            // the node evicts at maxmemory, so being full is normal
	DiskUsage        float64 `json:"disk_usage"`        // used fraction of the change log's disk, from 0 to 1
	DiskAvailable    int64   `json:"disk_available"`    // free bytes on that disk, or 0 if the node keeps no log
	DiskFull         bool    `json:"disk_full"`         // the disk accepts no more writes
	LogStalled       bool    `json:"log_stalled"`       // the disk has failed a write, so the log commits nothing
	TooFewReplicas   bool    `json:"too_few_replicas"`  // writes are refused because of min-replicas-to-write
	MinReplicas      int     `json:"min_replicas"`      // min-replicas-to-write, or 0 if it is turned off
	SyncMillis       int64   `json:"fsync_ms"`          // duration of the last fsync of the change log
	SaveFailed       bool    `json:"save_failed"`
	Panics           uint64  `json:"panics"`        // recovered panics
	LargestKey       KeySize `json:"largest_key"`   // from a key survey in the last few minutes
	AlertSilence     string  `json:"alert_silence"` // the alert-silence setting
	// KeyTime is the command time spent on all keys, in seconds per elapsed second. The fractions in NodeReport.HotKeys
	// are relative to it.
	KeyTime float64 `json:"key_time"`
	// Spanning is the key pattern that would keep the most scripts and transactions of the node's clients on one node.
	Spanning SuggestedPattern `json:"spanning,omitzero"`
	// ReplaceAfter is the replace-after setting, in seconds.
	ReplaceAfter int `json:"replace_after"`
	// SaveBlocksWrites is true if writes are refused because of SaveFailed and stop-writes-on-bgsave-error.
	SaveBlocksWrites bool `json:"save_blocks_writes"`

	Memory MemoryVitals `json:"memory"`
	// Settings holds the cluster-wide settings that the node does not leave at their defaults.
	Settings []Setting `json:"settings,omitempty"`
	Access   *Access   `json:"access,omitempty"` // nil if the node has only just started

	// Unloaded lists the snapshot files on the node whose data the cluster has not loaded.
	Unloaded []SnapshotFile `json:"unloaded_snapshots,omitempty"`
}

// Setting is a node's value of a cluster-wide setting. HiddenValue replaces free text, which can be a secret.
type Setting struct {
	Name  string `json:"name"`
	Value string `json:"value"` // the value in force
	Own   string `json:"own"`   // see config.Origin
	// Overridden is true if Value was set for the whole cluster with CONFIG SET. Differs is true if it is not Own.
	Overridden bool `json:"overridden"`
	Differs    bool `json:"differs"`
	Unnamed    bool `json:"unnamed"` // the nodes whose flags or files had the value have all left
}

// HiddenValue stands for a value of a Setting that is not empty and must not be shown.
const HiddenValue = "(hidden)"

// Access describes problems with the users and their passwords.
type Access struct {
	// UsersDifference says how the node's configured password or users differ from those in force, if they do.
	UsersDifference string `json:"users_difference,omitempty"`
	// NoAdministrator is true if no user can log in and change the users.
	NoAdministrator bool `json:"no_administrator,omitempty"`
}

// SnapshotFile is an RDB file on a node.
type SnapshotFile struct {
	Path     string `json:"path"`
	Modified int64  `json:"modified"` // Unix milliseconds
	// Newer is true if the file holds a later state of the snapshot that the cluster loaded.
	Newer bool `json:"newer,omitempty"`
	// Partial is true if the file covers only some slots. Slots then lists their ranges, and SlotCount counts them.
	Partial   bool   `json:"partial,omitempty"`
	Slots     string `json:"slots,omitempty"`
	SlotCount int    `json:"slot_count,omitempty"`
}

// MemoryVitals holds a node's memory limits and usage. Sizes are in bytes, and a limit of 0 means that there is none.
type MemoryVitals struct {
	MaxMemory int64  `json:"maxmemory"`
	Policy    string `json:"policy"`    // maxmemory-policy
	Container int64  `json:"container"` // the cgroup limit
	Resident  int64  `json:"resident"`  // the process's RSS
	// Exhausted is true if the node refuses writes, because it is over maxmemory and has nothing to evict.
	Exhausted bool `json:"exhausted"`
	// FullestShard is the shard that is closest to data.Capacity, and ShardUtilization is the fraction of that capacity
	// that it uses.
	FullestShard     int     `json:"fullest_shard"`
	ShardUtilization float64 `json:"shard_utilization"`
}

// Connectivity describes a node's ability to reach the other nodes.
type Connectivity struct {
	// Rejections maps node numbers to the reason why the last handshake with that node was rejected.
	Rejections map[int]string `json:"rejections,omitempty"`
	// Unreachable lists the nodes that this node cannot reach although they are not marked down. It maps each node
	// number to the length of the outage in milliseconds.
	Unreachable map[int]int64 `json:"unreachable,omitempty"`
	// SecondCluster is "NAME at ADDRESS" if this node has recently met a node of another cluster with the same name.
	SecondCluster string `json:"second_cluster,omitempty"`
}

// Credentials describes a node's certificates and cluster secret. It holds nothing that is derived from a secret.
type Credentials struct {
	// CertExpiry is the earliest expiry of the node's certificates and their CAs in Unix milliseconds, or 0. CertFile
	// holds that certificate.
	CertExpiry int64  `json:"cert_expiry"`
	CertFile   string `json:"cert_file,omitempty"`
	// NodeCAs and ClientCAs are fingerprints of the CAs that are trusted for nodes and for clients, or "" if unused.
	NodeCAs    string `json:"node_cas,omitempty"`
	ClientCAs  string `json:"client_cas,omitempty"`
	TwoSecrets bool   `json:"two_secrets,omitempty"` // the cluster secret is being rotated
	// Problems describes the credentials that are invalid, or that differ between the disk and the running node.
	Problems []string `json:"credential_problems,omitempty"`
}

// Job is a long-running operation on a node.
type Job struct {
	Name   string `json:"name"` // constant while the job runs
	Reason string `json:"reason"`
	Unit   string `json:"unit"` // of Done and Left, such as "keys"
	Done   int64  `json:"done"` // a lower bound, because the node may not see all progress
	Left   int64  `json:"left"` // may be RemainingKeys
	// Bytes is how much the running moves have sent. It shows progress within a single large key.
	Bytes int64 `json:"-"`
}

// RemainingKeys is a sentinel value for Job.Left. It means that the remaining work is the cluster's total key count
// minus Done.
const RemainingKeys = -1

// Details holds the parts of a report that are included only on request.
type Details struct {
	// PeerHistory is what the node has kept of the charts of another node; see PeerHistories.
	PeerHistory *Series `json:"peer_history,omitempty"`

	Commands  []Command     `json:"commands,omitempty"`
	KeySurvey *Survey       `json:"key_survey,omitempty"`
	Log       []LogLine     `json:"log,omitempty"`
	Audit     []audit.Entry `json:"audit,omitempty"`
	// Spanning holds the calls of the node's clients whose keys span nodes. It is included together with Commands.
	Spanning []SpanningRate `json:"spanning,omitempty"`
}

// Command holds the statistics of one command since the node started or the statistics were reset.
type Command struct {
	Name    string   `json:"name"` // such as "config get"
	Calls   uint64   `json:"calls"`
	Nanos   uint64   `json:"nanos"`
	Latency []uint32 `json:"latency"` // (bucket, count) pairs from Histogram.Pairs
}

// Shard holds the statistics of one shard.
type Shard struct {
	Shard int   `json:"shard"`
	Keys  int64 `json:"keys"`
	Bytes int64 `json:"bytes"`
	Rate  int64 `json:"rate"` // commands per second, including steps of multi-key commands
	// HotSlot and LargeSlot are set if the shard is busy or large enough to split, but one slot is the cause.
	HotSlot   *HeavySlot `json:"hot_slot,omitempty"`
	LargeSlot *HeavySlot `json:"large_slot,omitempty"`
}

// HeavySlot is a slot that has most of its shard's commands or data.
type HeavySlot struct {
	Slot  int     `json:"slot"`
	Share float64 `json:"share"` // from 0.5 to 1
	Key   string  `json:"key"`   // one of the slot's keys, possibly truncated
}

// Add adds the counts of another node.
func (c *Command) Add(other *Command) {
	c.Calls += other.Calls
	c.Nanos += other.Nanos
	var sum Histogram
	sum.addPairs(c.Latency)
	sum.addPairs(other.Latency)
	c.Latency = sum.Pairs()
}

// Import is a node's view of the import in progress.
type Import struct {
	Source    string `json:"source"`
	Following bool   `json:"following"` // the full sync is complete and the link is up
	Loading   bool   `json:"loading"`   // the cluster has only a part of the keys
	Problem   string `json:"problem"`
	Local     bool   `json:"local"` // this node runs the import, so the fields below are valid
	Checking  bool   `json:"checking"`
	Equal     bool   `json:"equal"` // the last check found no differences
	FullSync  *Job   `json:"-"`     // nil unless a full sync is in progress
	// WithoutPSYNC is set if the source refuses PSYNC, so that the operator must stop its writers before the switch.
	WithoutPSYNC bool `json:"without_psync"`
}
