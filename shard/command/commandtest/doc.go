// Package commandtest holds recorded replies of redis-server 7.0.15 to COMMAND INFO and COMMAND DOCS, and compares
// command tables with them. Troupe words its own prose (summaries, complexities, notes and histories), so the
// recordings contain "…" in its place. Everything else must match, or be listed by the caller as a deliberate
// difference with a reason.
//
// Only tests import this package. To regenerate the recordings, run "go test ./shard/command/commandtest -rewrite" on a
// machine with redis-server installed.
package commandtest
