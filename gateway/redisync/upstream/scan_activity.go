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
	optionalWrites = []string{"bitfield", "georadius", "georadiusbymember", "getex", "hgetex", "sort"}
	// eventGroups gives a common name to commands and to the events that they send. A name that is missing stands for
	// itself. The events of a group must be in one class of notify-keyspace-events, so that the arrival of one shows
	// that all are enabled.
	eventGroups = map[string]string{
		"setex": "set", "psetex": "set", "setnx": "set", "getset": "set", "mset": "set", "msetnx": "set",
		"msetex": "set", "bitfield": "setbit",
		"incr": "incrby", "decr": "incrby", "decrby": "incrby", "increx": "incrby", "incrbyfloat": "incrby",
		"hmset": "hset", "hsetnx": "hset", "hsetex": "hset", "hgetdel": "hdel",
		"hpexpire": "hexpire", "hexpireat": "hexpire", "hpexpireat": "hexpire", "hpersist": "hexpire",
		"hgetex": "hexpire", "lpushx": "lpush", "rpushx": "rpush", "zincrby": "zadd", "zincr": "zadd", "geoadd": "zadd",
		"pexpire": "expire", "expireat": "expire", "pexpireat": "expire", "persist": "expire", "getex": "expire",
		"unlink": "del", "getdel": "del", "delex": "del",
	}
)

func eventGroup(name string) string { return cmp.Or(eventGroups[name], name) }

// doubtSince returns the reason why a call of the named command since an earlier record may have changed a key without
// a notification, even if ignored keys have enough events for all calls. It returns "" if there is none.
func (now activity) doubtSince(before activity, name string) string {
	ran := func(names ...string) bool {
		return slices.ContainsFunc(names, func(n string) bool { return now.calls[n] > before.calls[n] })
	}
	// With an expiry in the past, SET and MSETEX may send only del, which is in another class than their usual event.
	mayBeSilent := (name == "set" || name == "msetex") && now.ignoredEvents["del"]+now.ignoredEvents["expire"] == 0
	switch {
	case before.problem != nil || now.interruptions != before.interruptions:
		return "the keyspace notifications were interrupted"
	case ran("config|set", "config"): // Before Redis 7.0, INFO does not count subcommands separately.
		return "a client ran CONFIG, which may have turned keyspace notifications off"
	case mayBeSilent && ran("mset", "msetnx", "msetex"):
		return "MSET and its variants send a notification for each key, which could hide a call that sent none"
	}
	return ""
}

// writesSince returns the write commands that clients have run since an earlier record, and separately the
// optionalWrites that may have written.
//
// The counters do not name keys. Calls are attributed to ignored keys only if each has a notification for such a key
// and doubtSince has no objection, because a call for another key would then have been notified too.
func (now activity) writesSince(before activity, table *command.Table) (writes, undecided []string) {
	events, ignoredCalls := maps.Clone(now.ignoredEvents), int64(0)
	attribute := func(name string, calls int64) bool {
		if calls > events[eventGroup(name)] || now.doubtSince(before, name) != "" {
			return false
		}
		events[eventGroup(name)] -= calls
		return true
	}
	for _, name := range slices.Sorted(maps.Keys(now.calls)) {
		cmd, n := table.ByFullName([]byte(name)), now.calls[name]-before.calls[name]
		isWrite := cmd != nil && cmd.Flags&command.Write != 0 || slices.Contains(otherWrites, name)
		if !isWrite || n == 0 || slices.Contains(optionalWrites, name) {
			continue
		}
		if ignored := attribute(name, n); ignored {
			ignoredCalls += n
		} else {
			writes = append(writes, name)
		}
	}
	// ignoredCalls leaves out optionalWrites, because a call that only reads would hide the change of another command.
	if now.hasChanges && now.lastSave == before.lastSave && now.changes-before.changes == ignoredCalls {
		return writes, nil
	}
	for _, name := range optionalWrites {
		if n := now.calls[name] - before.calls[name]; n > 0 {
			if ignored := attribute(name, n); !ignored {
				undecided = append(undecided, name)
			}
		}
	}
	return writes, undecided
}

// checkQuietSince returns an error if a client may have written to the master at addr since an earlier record.
func (now activity) checkQuietSince(before activity, table *command.Table, addr string) error {
	for name, n := range before.calls {
		if now.calls[name] < n {
			return fmt.Errorf("a client may have written to %s, whose statistics were reset; switch again", addr)
		}
	}
	writes, undecided := now.writesSince(before, table)
	evidence := displayNames(writes)
	reason := "no keyspace notification could be matched to some of them"
	for _, name := range writes {
		reason = cmp.Or(now.doubtSince(before, name), reason)
	}
	advice := "--ignore cannot excuse these calls, because " + reason
	if now.writes != before.writes {
		evidence = append(evidence, fmt.Sprintf("last notification: %q", now.lastWrite))
		advice = "If the writes to that key may be lost, pass --ignore with it"
	}
	switch {
	case len(evidence) > 0:
		return fmt.Errorf("a client wrote to %s after the comparison began (%s); stop all writers, including workers "+
			"that wait for jobs, and switch again. %s", addr, strings.Join(evidence, ", "), advice)
	case len(undecided) > 0:
		return fmt.Errorf("clients of %s ran commands that can either read or write (%s), and its count of changes "+
			"does not rule out a write. Either they wrote, or something else changed that count, such as a snapshot, "+
			"a write to an ignored key, or PFCOUNT, which caches its result. Switch again. If this recurs, stop those "+
			"clients, or make them use read-only commands such as GET, SORT_RO and BITFIELD_RO",
			addr, strings.Join(displayNames(undecided), ", "))
	}
	return nil
}

// displayNames converts the names of commands in INFO to the form that clients send.
func displayNames(names []string) (converted []string) {
	for _, name := range names {
		converted = append(converted, strings.ToUpper(strings.ReplaceAll(name, "|", " ")))
	}
	return converted
}
