package upstream

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/reply"
)

// Modules replicate most commands verbatim, although their effects depend on chance, time and the server's settings.

const (
	topKWarning = "The source's clients add to top-k lists. Their counters decay at random, so a list that " +
		"changes during the import can differ from the source's."
	incrementWarning = "The source's clients use TS.INCRBY or TS.DECRBY. Without a TIMESTAMP, Redis does not " +
		"replicate the time of such a sample, so the series will differ. Pass timestamps until the switch, or " +
		"import as a user who may not run PSYNC."
	sortWarning = "The source's clients use SORT. With BY, ALPHA and STORE, it can order or select elements of equal " +
		"weight differently in the cluster. Only `troupe import check` finds such keys."
)

// settingGroup describes the settings from which commands create one kind of value.
type settingGroup struct {
	values, names string   // for messages
	pattern       string   // for CONFIG GET
	commands      []string // prefixes, in lower case
}

var settingGroups = []settingGroup{
	{"filters", "bf-* and cf-*", "[bc]f-*", []string{"bf.", "cf."}},
	{"time series", "ts-*", "ts-*", []string{"ts."}},
}

// checkReplay adds the reasons why a master's commands may have other effects in the cluster to si.ReplayWarnings.
// info is the master's reply to INFO.
func (si *sourceInfo) checkReplay(s *sourceConn, info map[string]string, settings *config.Store) error {
	if hasRun(info, "topk.add") || hasRun(info, "topk.incrby") {
		si.warn(topKWarning)
	}
	if hasRun(info, "ts.incrby") || hasRun(info, "ts.decrby") {
		si.warn(incrementWarning)
	}
	if info["cmdstat_sort"] != "" { // hasRun would also match SORT_RO.
		si.warn(sortWarning)
	}
	for _, g := range settingGroups {
		v, err := s.query("CONFIG", "GET", g.pattern)
		changes := differingSettings(replyFields(v), settings)
		isUsed := slices.ContainsFunc(g.commands, func(prefix string) bool { return hasRun(info, prefix) })
		switch {
		case err != nil && !isErrorReply(err):
			return err
		case len(v.Elems) == 0 && isUsed: // Before Redis 8.0, they are arguments of the module.
			si.warn(fmt.Sprintf("The source does not report its settings %s. Make sure that they equal the "+
				"cluster's, or %s that change during the import can differ.", g.names, g.values))
		case len(changes) > 0:
			si.warn(fmt.Sprintf("The source has other settings for %s, so %[1]s that change during the import can "+
				"differ. Run `CONFIG SET %s` on the cluster, and import again.", g.values, strings.Join(changes, " ")))
		}
	}
	return nil
}

func (si *sourceInfo) warn(warning string) {
	if !slices.Contains(si.ReplayWarnings, warning) {
		si.ReplayWarnings = append(si.ReplayWarnings, warning)
	}
}

// hasRun reports whether a reply to INFO has statistics for a command with the given prefix, which is in lower case.
func hasRun(info map[string]string, prefix string) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(info)), func(field string) bool {
		return strings.HasPrefix(strings.ToLower(field), "cmdstat_"+prefix)
	})
}

// settingsWithoutEffect lists the settings of modules that do not affect data.
var settingsWithoutEffect = []string{"ts-num-threads", "ts-libmr-protocol"}

// differingSettings returns the names and values of a server's settings that differ from local.
func differingSettings(values map[string]client.Value, local *config.Store) (pairs []string) {
	for _, setting := range config.All() {
		value, ok := values[setting.Name]
		if !ok || slices.Contains(settingsWithoutEffect, setting.Name) {
			continue
		}
		if arg := settingArgument(string(value.Text)); arg != settingArgument(local.Value(setting.Name)) {
			pairs = append(pairs, setting.Name, arg)
		}
	}
	return pairs
}

// settingArgument returns a value as an argument for redis-cli. It normalizes numbers, which servers format
// differently.
func settingArgument(value string) string {
	if number, err := strconv.ParseFloat(value, 64); err == nil {
		return strconv.FormatFloat(number, 'f', -1, 64)
	}
	return strconv.Quote(value)
}

// replicatedErrors lists the starts of the errors that concern one item of a command. RedisBloom replicates such a
// command regardless, so the same error is expected when the cluster replays it.
var replicatedErrors = []string{
	"ERR non scaling filter is full", "CMS: INCRBY overflow", "TopK: increment must be",
}

func isReplicatedError(err error) bool {
	text, ok := errors.AsType[reply.Error](err)
	return ok && slices.ContainsFunc(replicatedErrors, func(start string) bool {
		return strings.HasPrefix(string(text), start)
	})
}
