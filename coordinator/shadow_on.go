//go:build shadow

package coordinator

import (
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/shadow"
)

// newRecorder returns a shadow copy for a shard. The shadow panics if the change record of a command does not match
// what the command did.
func newRecorder() engine.Recorder {
	return shadow.New(shard.Makers(), func(how string) { panic(how) })
}
