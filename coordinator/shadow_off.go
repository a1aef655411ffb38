//go:build !shadow

package coordinator

import "github.com/troupedb/troupe/shard/engine"

// newRecorder returns nil, because shard changes are verified only in builds with the shadow tag.
func newRecorder() engine.Recorder { return nil }
