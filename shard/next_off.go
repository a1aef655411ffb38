//go:build !next

package shard

import "github.com/troupedb/troupe/shard/engine"

// later are the commands of a later version, see next_on.go.
var nextVersionCommands []engine.Command
