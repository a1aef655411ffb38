//go:build !nextversion

package shard

import "github.com/troupedb/troupe/shard/engine"

// nextVersionCommands is empty except in builds with the tag "nextversion", which simulate a later version.
var nextVersionCommands []engine.Command
