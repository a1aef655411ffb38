package catalog

import "github.com/troupedb/troupe/actors/topology"

// Catalog limits. Every node keeps the whole catalog in memory, and a snapshot must fit in one message of about 3.9
// MiB. The largest possible member list takes 1 MiB of that.
const (
	// MaxShards limits the number of shards.
	MaxShards = topology.MaxShards
	// MaxMembers is the largest member number that fits in ten bits.
	MaxMembers = topology.MaxMembers
	// MaxText limits the length of member, zone and cluster names.
	MaxText = 64
	// MaxCommands limits the size of a member's command bitmap, in bytes. The bitmap has one bit for each command
	// number up to command.MaxNumber.
	MaxCommands = 256
	// MaxHost is the maximum length of a DNS name.
	MaxHost = 255
	// MaxSettings limits the number of settings. It is several times the number that CONFIG supports.
	MaxSettings = 512
	// MaxSettingName and MaxSettingValue limit the size of a single setting, and MaxSettingBytes limits the total size
	// of all settings.
	MaxSettingName  = 128
	MaxSettingValue = 64 << 10
	MaxSettingBytes = 66 << 10
	// maxConfiguredBytes limits the values from the nodes' flags and files, each of which counts configuredOverhead
	// besides its name and text. It allows more values than there are cluster-wide settings.
	maxConfiguredBytes = 54 << 10
	configuredOverhead = 2*len(memberBitmap{}) + MaxText + 24
	// MaxUpstreamText limits the total length of the URL, the host and the requester of an import or a standby. It
	// allows for an access token as the password. maxUpstreamBytes adds room for the other fields of an Upstream.
	MaxUpstreamText  = 8 << 10
	maxUpstreamBytes = MaxUpstreamText + 160
	// MaxUsersBytes limits UsersSetting, which does not count toward MaxSettingBytes. It allows about three thousand
	// users.
	MaxUsersBytes = 384 << 10
	// MaxScripts and MaxScriptBytes limit the script cache, and MaxScript limits the size of a single script.
	MaxScripts     = 8192
	MaxScript      = 512 << 10
	MaxScriptBytes = 1 << 20
	// MaxLibraryBytes limits the total size of the function libraries, so that they fit in one entry.
	MaxLibraryBytes = 1000 << 10
	// MaxEntry matches the consensus layer's limit on an entry. It is large enough for the largest script, or for all
	// settings at once.
	MaxEntry = 1 << 20
	// MaxSnapshot matches the consensus layer's limit on a snapshot.
	MaxSnapshot = 4000 << 10
	// MaxPreviousIncarnations limits how many ended incarnations with surviving data are remembered. It is enough for
	// months of restarts, yet leaves most incarnation IDs free for reuse.
	MaxPreviousIncarnations = topology.MaxIncarnationID / 16
	// maxListedReplicas limits the total size of the in-sync sets of all logs. It lets every replica of every shard
	// have its own link, and leaves room for those that are being replaced.
	maxListedReplicas = (topology.MaxReplicationFactor + 1) * MaxShards
	// maxFailoverHistory is how many recent failovers are kept for reporting.
	maxFailoverHistory = 8
	// maxPastIncarnations is how many earlier incarnations of a member are remembered, so that a delayed duplicate of a
	// join is not mistaken for a new incarnation.
	maxPastIncarnations = 8
)
