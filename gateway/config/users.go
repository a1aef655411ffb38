package config

import (
	"context"
	"maps"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/shard/command/acl"
)

// requirepassSuperseded is the setting that stores acl.Stored.Superseded, as "yes" or "". Changing requirepass clears
// it.
const requirepassSuperseded = "requirepass-superseded"

// AccessResets is the internal setting that holds the used labels of --reset-access, separated by spaces.
const AccessResets = "access-resets"

// UserSettings returns the settings that store the ACL users, as alternating names and values.
func UserSettings(s acl.Stored) []string {
	flag := ""
	if s.Superseded {
		flag = "yes"
	}
	return []string{catalog.UsersSetting, s.Text, "requirepass", s.RequirePass, requirepassSuperseded, flag}
}

// StoredUsers is the inverse of UserSettings. setting returns the value of a setting.
func StoredUsers(setting func(name string) string) acl.Stored {
	return acl.Stored{Text: setting(catalog.UsersSetting), RequirePass: setting("requirepass"),
		Superseded: setting(requirepassSuperseded) != ""}
}

// SwapSettings is like control.Cluster.SwapSettings, for a node that has no catalog or has not joined yet.
func (s *Store) SwapSettings(_ context.Context, before, after []string) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := 0; i < len(before); i += 2 {
		if s.text(before[i]) != before[i+1] {
			return false, nil
		}
	}
	return true, s.adopt(maps.Clone(s.values), after)
}
