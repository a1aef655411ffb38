package txn

// Version orders writes for searches, which read a snapshot without locking keys; see docs/internals/search.md. All
// branches of a transaction commit at the same version. Versions are kept only in memory.
type Version struct {
	// Era is the sum of the epochs of all shards, so it rises whenever a shard gets a new primary.
	Era uint64
	// Count orders the versions of an era. Only searches raise it.
	Count uint64
}

// After reports whether v is later than other.
func (v Version) After(other Version) bool {
	return v.Era > other.Era || v.Era == other.Era && v.Count > other.Count
}

// Max returns the later of two versions.
func (v Version) Max(other Version) Version {
	if other.After(v) {
		return other
	}
	return v
}

// Next returns the earliest version after v.
func (v Version) Next() Version { return Version{Era: v.Era, Count: v.Count + 1} }

// AppendVersion appends the era and the count of v to dst, as uvarints.
func AppendVersion(dst []byte, v Version) []byte { return appendUint(appendUint(dst, v.Era), v.Count) }

func (r *reader) version() Version { return Version{Era: r.uint(), Count: r.uint()} }
