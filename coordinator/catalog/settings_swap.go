package catalog

import troupev1 "github.com/troupedb/troupe/proto/troupe/v1"

// UsersSetting is the setting that has the cluster's users. It has a limit of its own, MaxUsersBytes.
const UsersSetting = "acl-users"

// NewSettingsSwap sets the settings after if the cluster has the settings before, both pairs of name and value. Else it is
// refused with StaleEpoch. A setting that the cluster does not have counts as "".
func NewSettingsSwap(before, after []string) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_SettingsSwap{SettingsSwap: &troupev1.CatalogSettingsSwap{
		Claims: claimsOf("", before), Settings: encodeSettings(after),
	}}}
}

// claimsOf returns settings with digests in the place of their values.
func claimsOf(node string, pairs []string) []*troupev1.CatalogSetting {
	claims := encodeSettings(pairs)
	for _, c := range claims {
		c.Value = digest(node, c.GetName(), c.GetValue())
	}
	return claims
}

func (s *State) applySettingsSwap(e *troupev1.CatalogSettingsSwap) Result {
	if s.checkClaims("", e.GetClaims()) == Accepted {
		return s.applySettings(e.GetSettings())
	}
	for _, v := range e.GetSettings() {
		if value, _ := s.Setting(string(v.GetName())); value != string(v.GetValue()) {
			return refuse(StaleEpoch)
		}
	}
	return unchanged() // the entry was proposed twice
}
