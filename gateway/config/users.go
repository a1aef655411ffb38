package config

import (
	"context"

	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/shard/command/acl"
)

// superseded is the setting for acl.Stored.Superseded: "yes" or "". A change of requirepass empties it.
const requirepassSuperseded = "requirepass-superseded"

// OfUsers returns the settings that keep users, pairs of name and value.
func UserSettings(s acl.Stored) []string {
	flag := ""
	if s.Superseded {
		flag = "yes"
	}
	return []string{catalog.UsersSetting, s.Text, "requirepass", s.RequirePass, requirepassSuperseded, flag}
}

func (s *Store) storedUsers() acl.Stored {
	return acl.Stored{Text: s.text(catalog.UsersSetting), RequirePass: s.text("requirepass"), Superseded: s.text(requirepassSuperseded) != ""}
}

// SwapSettings implements session.SettingsSwapper, for a node that is in no cluster.
func (s *Store) SwapSettings(_ context.Context, before, after []string) (bool, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := 0; i < len(before); i += 2 {
		if s.text(before[i]) != before[i+1] {
			return false, nil
		}
	}
	return true, s.adopt(after)
}
