package call

import (
	"time"

	"github.com/troupedb/troupe/shard/search/index"
)

// These are the highest values that options and settings allow.
const (
	MaxDialect    = 4
	MaxResults    = 1 << 31
	MaxTanhFactor = 10_000
)

// Settings holds those of the search-* settings that have an effect. A change reaches the nodes at different times, so
// all of them use the coordinator's values for a call.
type Settings struct {
	Dialect                               int
	Timeout                               time.Duration
	Scorer                                index.Scorer
	TanhFactor, MinPrefix                 int
	MaxSearchResults, MaxAggregateResults int
	MaxCursors                            int // of one index on one node
	MaxCursorIdle                         time.Duration
	ProfileClock                          bool // FT.PROFILE shows times.
}

// DefaultSettings holds the defaults of RediSearch. It must not be changed.
var DefaultSettings = Settings{
	Dialect: 1, Timeout: 500 * time.Millisecond, Scorer: index.BM25Std,
	TanhFactor: index.DefaultTanhFactor, MinPrefix: index.DefaultMinAffix,
	MaxSearchResults: 1_000_000, MaxAggregateResults: MaxResults,
	MaxCursors: 128, MaxCursorIdle: 5 * time.Minute, ProfileClock: true,
}

// Append appends s to a message. The defaults take one byte.
func (s *Settings) Append(dst []byte) []byte {
	isDefault := *s == DefaultSettings
	dst = AppendBool(dst, isDefault)
	if isDefault {
		return dst
	}
	for _, n := range []int{
		s.Dialect, int(s.Timeout), int(s.Scorer), s.TanhFactor, s.MinPrefix, s.MaxSearchResults, s.MaxAggregateResults,
		s.MaxCursors, int(s.MaxCursorIdle),
	} {
		dst = AppendInt(dst, n)
	}
	return AppendBool(dst, s.ProfileClock)
}

// Settings reads what Settings.Append has written.
func (d *Decoder) Settings() *Settings {
	isDefault := d.Int() != 0
	if isDefault {
		return &DefaultSettings
	}
	return &Settings{
		Dialect: d.Int(), Timeout: time.Duration(d.Int()), Scorer: index.Scorer(d.Int()), TanhFactor: d.Int(),
		MinPrefix: d.Int(), MaxSearchResults: d.Int(), MaxAggregateResults: d.Int(),
		MaxCursors: d.Int(), MaxCursorIdle: time.Duration(d.Int()), ProfileClock: d.Int() != 0,
	}
}
