package placement

import "github.com/troupedb/troupe/actors/topology"

// MayHandOff reports whether from, which is stopping, may give its shards to the member to. Shards that are on a disk
// must stay on one, because the whole cluster may be stopping.
func MayHandOff(from, to *topology.Member) bool { return from.DiskID == 0 || to.DiskID != 0 }
