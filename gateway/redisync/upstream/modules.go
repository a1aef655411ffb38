package upstream

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/shard/reply"
)

// RedisBloom replicates its commands verbatim, although their effects depend on chance and on the server's settings.

const (
	topKWarning = "The source's clients add to top-k lists. Their counters decay at random, so a list that " +
		"changes during the import can differ from the source's."
	unknownSettingsWarning = "The source refuses CONFIG GET. Make sure that its settings bf-* and cf-* equal the " +
		"cluster's, or filters that change during the import can differ."
)

// checkReplay adds the reasons why a master's commands may have other effects in the cluster to si.ReplayWarnings.
// info is the master's reply to INFO.
func (si *sourceInfo) checkReplay(s *sourceConn, info map[string]string, settings *config.Store) error {
	if hasRun(info, "topk.add") || hasRun(info, "topk.incrby") {
		si.warn(topKWarning)
	}
	changes, err := s.differingFilterSettings(settings)
	switch {
	case err != nil && !isErrorReply(err):
		return err
	case err != nil && (hasRun(info, "bf.") || hasRun(info, "cf.")):
		si.warn(unknownSettingsWarning)
	case len(changes) > 0:
		si.warn(fmt.Sprintf("The source has other settings for filters, so filters that change during the import "+
			"can differ. Run `CONFIG SET %s` on the cluster, and import again.", strings.Join(changes, " ")))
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

// differingFilterSettings returns the names and values of the server's settings bf-* and cf-* that differ from local.
// All of them are numbers, which servers format differently.
func (s *sourceConn) differingFilterSettings(local *config.Store) (pairs []string, err error) {
	v, err := s.query("CONFIG", "GET", "[bc]f-*")
	values := replyFields(v)
	for _, setting := range config.All() {
		value, ok := values[setting.Name]
		if !ok {
			continue
		}
		if own, _ := strconv.ParseFloat(local.Value(setting.Name), 64); own != replyFloat(value) {
			pairs = append(pairs, setting.Name, strconv.FormatFloat(replyFloat(value), 'f', -1, 64))
		}
	}
	return pairs, err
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
