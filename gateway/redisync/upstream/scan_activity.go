package upstream

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/glob"
)

// These limit the patterns of `troupe import switch --ignore`, and the kinds of events that are counted for their keys.
const (
	maxIgnoredPatterns     = 64
	maxIgnoredPatternBytes = 256
	maxIgnoredEvents       = 256
)

// ignoredKeys holds the glob patterns of the keys whose writes do not prevent a switch.
type ignoredKeys []string

// serviceKeys lists the keys that a managed service itself keeps writing.
var serviceKeys = ignoredKeys{"ElastiCacheMasterReplicationTimestamp"}

func parseIgnoredKeys(args [][]byte) (patterns ignoredKeys, _ error) {
	for i, arg := range args {
		if i == maxIgnoredPatterns || len(arg) > maxIgnoredPatternBytes || strings.Contains(string(arg), opSeparator) {
			return nil, fmt.Errorf("a switch can ignore up to %d patterns of up to %d bytes, without null bytes",
				maxIgnoredPatterns, maxIgnoredPatternBytes)
		}
		patterns = append(patterns, string(arg))
	}
	return patterns, nil
}

func (k ignoredKeys) match(key string) bool {
	return slices.ContainsFunc(k, func(pattern string) bool { return glob.Match([]byte(pattern), []byte(key), false) })
}

// counters holds what a master's INFO says about its clients' commands.
type counters struct {
	calls      map[string]int64 // by the command's name in INFO, including the calls in scripts
	changes    int64            // to the data since lastSave, not counting expiry
	hasChanges bool             // The master reports changes.
	lastSave   string
}

// activity is a master's record of its clients' commands.
type activity struct {
	counters
	notificationState
	ignoredEvents map[string]int64 // see changedKeys.ignoredEvents
}

var (
	// otherWrites lists the commands that delete keys at a source, but are not writes of Troupe's own.
	otherWrites = []string{"cluster|flushslot", "sflush", "trimslots"}
	// optionalWrites lists the write commands that only read unless they have certain options.
	optionalWrites = []string{"bitfield", "georadius", "georadiusbymember", "getex", "sort"}
	// commandEvents holds the event that a command sends, if that is not the command's name.
	commandEvents = map[string]string{
		"setex": "set", "psetex": "set", "setnx": "set", "getset": "set", "mset": "set", "hmset": "hset",
		"hsetnx": "hset", "incr": "incrby", "decr": "incrby", "decrby": "incrby", "zincrby": "zincr",
		"pexpire": "expire", "expireat": "expire", "pexpireat": "expire", "unlink": "del", "getdel": "del",
	}
)

// writesSince describes the evidence that a client has written since an earlier record, or returns nil.
//
// The counters do not name keys. Calls are attributed to ignored keys only if each has a notification for such a key
// and the subscription has not been interrupted, because a call for another key would then have been notified too.
func (now activity) writesSince(before activity, table *command.Table) (evidence []string) {
	for name, n := range before.calls {
		if now.calls[name] < n {
			return []string{"or its statistics were reset"}
		}
	}
	events, ignoredCalls := maps.Clone(now.ignoredEvents), int64(0)
	for _, name := range slices.Sorted(maps.Keys(now.calls)) {
		cmd, event := table.ByFullName([]byte(name)), cmp.Or(commandEvents[name], name)
		isWrite := cmd != nil && cmd.Flags&command.Write != 0 || slices.Contains(otherWrites, name)
		switch n := now.calls[name] - before.calls[name]; {
		case !isWrite || n == 0:
		case n <= events[event] && before.problem == nil && now.interruptions == before.interruptions:
			events[event], ignoredCalls = events[event]-n, ignoredCalls+n
		default:
			evidence = append(evidence, name)
		}
	}
	if now.hasChanges && now.lastSave == before.lastSave && now.changes-before.changes == ignoredCalls {
		evidence = slices.DeleteFunc(evidence, func(name string) bool { return slices.Contains(optionalWrites, name) })
	}
	for i, name := range evidence {
		evidence[i] = strings.ToUpper(strings.ReplaceAll(name, "|", " "))
	}
	if now.writes != before.writes {
		evidence = append(evidence, fmt.Sprintf("last notification: %q", now.lastWrite))
	}
	return evidence
}
