package datacmd

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/backup/restore"
	"github.com/troupedb/troupe/gateway/backup/standby"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/suggest"
)

// printDifferences lists the users and settings in which a cluster differs from its source, and reports whether there
// are any. It leaves out the settings that depend on the deployment.
func (r *importRun) printDifferences(s *standby.States) bool {
	users, settings := differentUsers(s), differentSettings(s)
	if len(users) > 0 {
		r.printf("WARNING: these users differ from the source's: %s.", restore.Printable(strings.Join(users, ", ")))
	}
	if len(settings) > 0 {
		r.printf("WARNING: these settings differ from the source's: %s.",
			restore.Printable(strings.Join(settings, ", ")))
	}
	return len(users)+len(settings) > 0
}

func differentUsers(s *standby.States) (list []string) {
	own := map[string][]byte{}
	for _, line := range s.Own.Users {
		own[parseUser(line).name] = line
	}
	for _, line := range s.Source.Users {
		name := parseUser(line).name
		if own[name] == nil {
			list = append(list, suggest.Quote(name)+" (missing here)")
		} else if !bytes.Equal(own[name], line) {
			list = append(list, suggest.Quote(name)+" (other passwords or permissions)")
		}
		delete(own, name)
	}
	for _, name := range slices.Sorted(maps.Keys(own)) {
		list = append(list, suggest.Quote(name)+" (only here, and kept even with --users)")
	}
	return list
}

func differentSettings(s *standby.States) (list []string) {
	describe := func(settings map[string][]byte, name string) string {
		if value, set := settings[name]; set {
			return suggest.Quote(string(value))
		}
		return "the default"
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(s.Source.Settings)), maps.Keys(s.Own.Settings))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		there, here := describe(s.Source.Settings, name), describe(s.Own.Settings, name)
		if there != here && isAdoptable(name) {
			list = append(list, suggest.Quote(name)+" ("+there+" there, "+here+" here)")
		}
	}
	return list
}

func isAdoptable(setting string) bool {
	return !isArchiveSetting(setting) && !slices.Contains(deploymentSettings, setting)
}

// settingsToAdopt returns the source's settings, with the defaults of those that only this cluster has changed.
func settingsToAdopt(s *standby.States) map[string][]byte {
	settings := map[string][]byte{}
	for name := range s.Own.Settings {
		if value, ok := config.Unarchived(name); ok && isAdoptable(name) {
			settings[name] = []byte(value)
		}
	}
	maps.Copy(settings, s.Source.Settings)
	return settings
}

// compareWithSource tells the operator of a standby what applications would miss after a promotion.
func (r *importRun) compareWithSource() {
	states, err := callStandby[standby.States](r.node, "COMPARE")
	if err != nil {
		r.printf("Users and settings were not compared: %v", err)
		return
	}
	if differ := r.printDifferences(states); differ {
		r.printf("To adopt those of the source, promote with --users and --settings.")
	}
}
