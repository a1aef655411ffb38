package catalog

import "github.com/troupedb/troupe/actors/topology"

// Limits of the catalog. All of it is in the memory of every node, and in one snapshot, which is a message of 3.6
// MiB at most. Of these, the largest number of members with the longest names takes 1 MiB.
const (
	// MaxShards keeps directories small, and shards large enough to be worth a move.
	MaxShards = 1024
	// MaxMembers is how many members ten bits can number.
	MaxMembers = topology.MaxMembers
	// MaxText bounds names of members, zones and the cluster.
	MaxText = 64
	// MaxCommands bounds the set of commands that a member knows, in bytes: a bit for each
	// number up to command.MaxNumber.
	MaxCommands = 256
	// MaxHost is the longest name in DNS.
	MaxHost = 255
	// MaxSettings is several times the number of settings that CONFIG has.
	MaxSettings = 512
	// MaxSettingName and MaxSettingValue bound one setting, MaxSettingBytes all.
	MaxSettingName  = 128
	MaxSettingValue = 64 << 10
	MaxSettingBytes = 128 << 10
	// MaxUsersBytes bounds UsersSetting, beside MaxSettingBytes. That is about three thousand users.
	MaxUsersBytes = 384 << 10
	// MaxScripts and MaxScriptBytes bound the library of scripts, MaxScript one of
	// them.
	MaxScripts     = 8192
	MaxScript      = 512 << 10
	MaxScriptBytes = 1 << 20
	// MaxLibraryBytes bounds all libraries of functions together. They fit in one entry.
	MaxLibraryBytes = 1000 << 10
	// MaxEntry is the replica's bound of an entry. The largest script fits, and so do all settings at once.
	MaxEntry = 1 << 20
	// MaxSnapshot is the replica's bound of a snapshot.
	MaxSnapshot = 3712 << 10
	// MaxFormer is how many processes are remembered that have ended, and whose data their members have kept:
	// enough for months, few beside the numbers for processes, which are used again.
	MaxPreviousIncarnations = topology.MaxIncarnationID / 16
	// keptTakeovers is how many takeovers people are told of.
	maxFailoverHistory = 8
	// pastIncarnations is how many former incarnations of a member are remembered, so that a late copy of an
	// entry does not count as one of a new process.
	maxPastIncarnations = 8
)
