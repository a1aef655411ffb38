package catalog

import troupev1 "github.com/troupedb/troupe/proto/troupe/v1"

// UsersSetting is the setting that stores the cluster's ACL users. It has its own size limit, MaxUsersBytes.
const UsersSetting = "acl-users"

// NewSettingsSwap returns a compare-and-swap entry: it applies newPairs if the cluster's settings match oldPairs. Both
// hold name-value pairs, and an unset setting compares equal to "". If the comparison fails, the entry is refused with
// StaleEpoch, unless the settings already have the new values.
func NewSettingsSwap(oldPairs, newPairs []string) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_SettingsSwap{SettingsSwap: &troupev1.CatalogSettingsSwap{
		Claims: claimsOf(oldPairs), Settings: encodeSettings(newPairs),
	}}}
}

// claimsOf encodes name-value pairs as claims: settings whose values are replaced by their digests.
func claimsOf(pairs []string) []*troupev1.CatalogSetting {
	claims := encodeSettings(pairs)
	for _, c := range claims {
		c.Value = digest(c.GetName(), c.GetValue())
	}
	return claims
}

func (s *State) applySettingsSwap(e *troupev1.CatalogSettingsSwap) Result {
	if s.matchesClaims(e.GetClaims()) {
		return s.applySettings(e.GetSettings())
	}
	for _, v := range e.GetSettings() {
		if value, _ := s.Setting(string(v.GetName())); value != string(v.GetValue()) {
			return refuse(StaleEpoch)
		}
	}
	return unchanged()
}
