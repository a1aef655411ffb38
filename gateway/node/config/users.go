package config

import (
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
